// With METADATA_DELAY_MS, each broker in the process of a test learns of the controller's decisions that late, from its
// first request on.
import { BrokerServer } from '@odradek/broker'
import { MetadataDelay } from '../../packages/programs/embedded/src/metadata-delay.ts'

const start = BrokerServer.start.bind(BrokerServer)

BrokerServer.start = async (options) => {
  const { world, interceptor } = options
  const delay = new MetadataDelay(world.timers)
  let isStopping = false
  const server = await start({
    ...options,
    interceptor: {
      get mayHold() {
        return interceptor?.mayHold ?? false
      },
      intercept: (request) => {
        if (!isStopping) delay.delayMs = Number(process.env.METADATA_DELAY_MS)
        return interceptor === undefined ? request.proceed() : interceptor.intercept(request)
      },
      onImage: (apply) =>
        delay.onImage(() => (interceptor?.onImage === undefined ? apply() : interceptor.onImage(apply)))
    }
  })
  const shutdown = server.shutdown.bind(server)
  server.shutdown = (...args) => {
    isStopping = true
    delay.delayMs = 0
    return shutdown(...args)
  }
  return server
}
