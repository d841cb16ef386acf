// The lint rules that need no types. .oxlintrc.jsonc has the others.
import { defineConfig } from 'eslint/config'
import jsdoc from 'eslint-plugin-jsdoc'
import tseslint from 'typescript-eslint'

const UNUSED = { argsIgnorePattern: '^_', varsIgnorePattern: '^_', caughtErrorsIgnorePattern: '^_' }

const tooling = ['**/*.{js,cjs,mjs}']

const shapeOfCode = [
  { selector: 'ExportDefaultDeclaration', message: 'Named exports only.' },
  {
    selector: 'ExportAllDeclaration',
    message: 'Re-export by name: the public API is read from one screen.'
  },
  {
    selector: 'TSEnumDeclaration',
    message: 'A frozen const object with a union type shakes out; an enum does not.'
  },
  {
    selector: 'TSModuleDeclaration[kind="namespace"]',
    message: 'No value namespaces in hand-written code.'
  },
  { selector: 'Decorator', message: 'No decorators.' },
  {
    selector: 'StaticBlock',
    message: 'Static blocks are kept by bundlers even where the class is unused.'
  }
]

const tooNew = ['groupBy', 'isWellFormed', 'toWellFormed', 'fromAsync'].map((property) => ({
  property,
  message: 'Older browsers lack it, and the polyfills in docs/reference/platforms.md do not add it.'
}))

const builtInModules = {
  property: 'getBuiltinModule',
  message: 'It throws in some runtimes. Use findBuiltIn from base/lib/built-in.ts.'
}

const impure = [
  { object: 'Date', property: 'now', message: 'Pure folder: take the time as an argument.' },
  { object: 'Math', property: 'random', message: 'Pure folder: take random values as arguments.' },
  { object: 'performance', property: 'now', message: 'Pure folder: take the time as an argument.' }
]

const CLOCK = 'Read the time and set timers through base/lib/async/clock.ts.'

/** TypeScript 6 parses a brace right after these tags as a type, which garbles a link in hovers. */
const wordBeforeBrace = {
  create: (context) => ({
    Program() {
      for (const { value, loc } of context.sourceCode.getAllComments()) {
        const tag = /(@(?:throws|exception|returns?))[\s*]*\{/.exec(value)?.[1]
        if (tag !== undefined) {
          context.report({ loc, message: `Put a word first, as in "${tag} a {@link Name}".` })
        }
      }
    }
  })
}

export default defineConfig(
  {
    ignores: [
      '**/node_modules/',
      '**/dist/',
      '.cache/',
      'site/.vitepress/.temp/', // exists while the website is built
      'scripts/lib/doc-samples.d.ts', // globals that nothing else may see
      'test/interop/**/*.go',
      'test/reach/project/', // an app with settings of its own
      'examples/*/dist/'
    ]
  },
  {
    files: ['**/*.{ts,tsx}'],
    extends: [tseslint.configs.recommended],
    linterOptions: { reportUnusedDisableDirectives: 'error' },
    plugins: { local: { rules: { 'word-before-brace': wordBeforeBrace } } },
    rules: {
      '@typescript-eslint/consistent-type-imports': 'error',
      '@typescript-eslint/explicit-module-boundary-types': 'error',
      '@typescript-eslint/no-explicit-any': 'error',
      '@typescript-eslint/no-unused-vars': ['error', UNUSED],
      eqeqeq: 'error',
      'local/word-before-brace': 'error',
      'no-console': 'off',
      'no-restricted-syntax': ['error', ...shapeOfCode]
    }
  },
  {
    files: ['src/**/*.ts', '*/src/**/*.ts'],
    rules: {
      '@typescript-eslint/no-non-null-assertion': 'error',
      'no-console': 'error',
      'no-restricted-properties': ['error', ...tooNew, builtInModules],
      'no-warning-comments': ['error', { terms: ['todo', 'fixme', 'xxx'] }]
    }
  },
  {
    // Missing doc comments are reported by typedoc, for public names alone.
    files: ['src/**/*.ts'],
    plugins: { jsdoc },
    settings: { jsdoc: { mode: 'typescript' } },
    rules: {
      'jsdoc/check-param-names': [
        'error',
        { checkDestructured: false, disableMissingParamChecks: true }
      ],
      'jsdoc/check-tag-names': [
        'error',
        { definedTags: ['packageDocumentation', 'internal', 'typeParam'] }
      ],
      'jsdoc/empty-tags': 'error',
      'jsdoc/no-types': 'error'
    }
  },
  {
    files: ['src/**/*.ts'],
    ignores: ['src/base/lib/async/clock.ts'],
    rules: {
      'no-restricted-syntax': [
        'error',
        ...shapeOfCode,
        ...[
          'Identifier[name=/^(setTimeout|setInterval|performance|hrtime)$/]',
          'MemberExpression[object.name="Date"][property.name="now"]',
          'MemberExpression[object.name="AbortSignal"][property.name="timeout"]',
          'NewExpression[callee.name="Date"][arguments.length=0]'
        ].map((selector) => ({ selector, message: CLOCK }))
      ]
    }
  },
  {
    files: ['src/base/message/**/*.ts', 'src/base/wire/**/*.ts', 'src/extras/sync/engine/**/*.ts'],
    rules: {
      'no-restricted-properties': ['error', ...impure, ...tooNew, builtInModules],
      'no-restricted-imports': [
        'error',
        { patterns: [{ group: ['**/clock.ts'], message: 'Pure folder: no clock.' }] }
      ],
      'no-restricted-globals': [
        'error',
        ...[
          'console',
          'crypto',
          'fetch',
          'performance',
          'setTimeout',
          'setInterval',
          'WebSocket'
        ].map((name) => ({
          name,
          message: 'Pure folder: no clock, randomness, input or output.'
        }))
      ]
    }
  },
  {
    files: ['test/**/*.ts', '*/test/**/*.ts', 'bench/**/*.ts'],
    rules: {
      '@typescript-eslint/explicit-module-boundary-types': 'off', // tests need no annotations
      // chai speaks in expressions
      '@typescript-eslint/no-unused-expressions': 'off'
    }
  },
  {
    files: ['examples/inbox/messaging.ts'],
    rules: { '@typescript-eslint/explicit-module-boundary-types': 'off' } // as in most React apps
  },
  {
    files: tooling,
    extends: [tseslint.configs.base],
    rules: {
      '@typescript-eslint/no-unused-vars': ['error', UNUSED],
      eqeqeq: 'error'
    }
  }
)
