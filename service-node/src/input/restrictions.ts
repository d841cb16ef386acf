import { InvalidArgumentError } from 'waku-light/errors'
import type { Budget, BudgetLimits } from '../access/budget.ts'
import type { ResolvedOptions, ServiceNodeOptions } from '../options.ts'
import { parseOrigin } from './origins.ts'
import { hideSecrets, IS_EMPTY, toList } from './text.ts'

const HOUR_MS = 3_600_000

/**
 * Cleans and checks the options that restrict who may use the node. A slip is an error, because it could leave the node open.
 *
 * @throws an {@link InvalidArgumentError} naming the invalid option
 */
export function toRestrictions(
  options: ServiceNodeOptions,
  maxMessageBytes: number
): Pick<
  ResolvedOptions,
  'applications' | 'origins' | 'requireContentTopics' | 'authorize' | 'validate' | 'budget'
> {
  const {
    applications,
    origins,
    requireContentTopics = false,
    authorize,
    validate,
    budget
  } = options
  if (typeof requireContentTopics !== 'boolean') {
    throw new InvalidArgumentError('requireContentTopics', 'must be true or false')
  }
  if (authorize !== undefined && typeof authorize !== 'function') {
    throw new InvalidArgumentError(
      'authorize',
      'must be a function that returns true to allow a request'
    )
  }
  if (validate !== undefined && typeof validate !== 'function') {
    throw new InvalidArgumentError(
      'validate',
      'must be a function that returns true to accept a message'
    )
  }
  return {
    applications: toItems('applications', applications)?.map(toApplication),
    origins: toItems('origins', origins)?.map(toOrigin),
    requireContentTopics,
    authorize,
    validate,
    budget: budget === undefined ? undefined : toBudget(budget, maxMessageBytes)
  }
}

/** @throws an {@link InvalidArgumentError} if others can reach the node, and nothing says who may use it */
export function assertGuarded(options: ResolvedOptions): void {
  const { listen, trustedProxies, open, applications, authorize, validate } = options
  const isExposed = !listen.every(isLoopback)
  if (
    (isExposed || trustedProxies.length > 0) &&
    !(open || applications || authorize || validate)
  ) {
    throw new InvalidArgumentError(
      isExposed ? 'listen' : 'trustedProxies',
      'lets others reach this node, but anyone could store and read anything on it. Restrict it as in waku-light-service-node/docs/deploying.md: ' +
        '--application my-app --require-content-topics --budget-messages 10000/12h --budget-bytes 60MB/12h ' +
        '(in the API, set `applications`, `authorize` or `validate`). To serve everyone, pass --open (`open: true`)'
    )
  }
}

/** A multiaddr in its canonical form. */
function isLoopback(address: string): boolean {
  return /^\/(ip4\/127\.|ip6\/::1\/|dns[46]?\/localhost\/)/.test(address)
}

function toItems(parameter: string, given: readonly string[] | undefined): string[] | undefined {
  if (given === undefined) {
    return undefined
  }
  // An environment variable that is not set arrives as undefined or as empty text.
  const texts = [given].flat().map((text: unknown) => (typeof text === 'string' ? text : ''))
  const items = toList(parameter, texts)
  if (items.length === 0 || items.includes('')) {
    throw new InvalidArgumentError(parameter, IS_EMPTY)
  }
  return items
}

function toApplication(text: string): string {
  const name = /^\/?([^/*\p{Cf}]+)\/?$/u.exec(text)?.[1]
  if (name === undefined) {
    throw new InvalidArgumentError(
      'applications',
      `contains an invalid name: '${hideSecrets(text)}'. Use the first segment of your content topics, such as my-app for /my-app/1/lobby/json`
    )
  }
  return name
}

/** Returns an origin as browsers send it. */
function toOrigin(text: string): string {
  const origin = parseOrigin(text)
  if (origin === undefined) {
    throw new InvalidArgumentError(
      'origins',
      `contains an invalid origin: '${hideSecrets(text)}'. Use your page's scheme and host, such as https://app.example, with no path or wildcard`
    )
  }
  return origin
}

function toBudget(budget: Budget, maxMessageBytes: number): BudgetLimits {
  if ((budget?.messages ?? budget?.bytes) === undefined) {
    throw new InvalidArgumentError('budget', 'must specify `messages`, `bytes` or both')
  }
  const { messages = Infinity, bytes = Infinity, periodMs = HOUR_MS } = budget
  if (typeof messages !== 'number' || !(messages >= 1)) {
    throw new InvalidArgumentError('budget.messages', 'must be a number greater than or equal to 1')
  }
  if (typeof bytes !== 'number' || !(bytes >= maxMessageBytes)) {
    throw new InvalidArgumentError(
      'budget.bytes',
      `must be at least ${maxMessageBytes} bytes, so that the largest message fits`
    )
  }
  if (!Number.isFinite(periodMs) || periodMs <= 0) {
    throw new InvalidArgumentError('budget.periodMs', 'must be a positive number')
  }
  return { messages, bytes, periodMs }
}
