// Sentry instruments the async function expression named `run` at this path, and wraps the handlers in its argument.
// dd-trace wraps the export, and passes on only one argument.
module.exports = function routeRun(consumer) {
  const start = consumer.run
  const run = async (config) => {
    return start(config)
  }
  return Object.assign(consumer, { run })
}
