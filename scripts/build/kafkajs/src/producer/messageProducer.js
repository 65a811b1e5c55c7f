// Sentry instruments the async function expression named `sendBatch` at this path. Every send passes through it once.
module.exports = function routeSends(sender) {
  const submit = sender.sendBatch
  const sendBatch = async (batch) => {
    return submit(batch)
  }
  // This does not call `sender.sendBatch`, which other tracers wrap in addition to `send`.
  const send = ({ topic, messages, ...options }) => sendBatch({ ...options, topicMessages: [{ topic, messages }] })
  return Object.assign(sender, { send, sendBatch })
}
