export default { test: { environment: 'jsdom', setupFiles: ['jsdom-setup.js'] } }
