import { mock } from 'node:test'
import { FetchRequest } from '@odradek/protocol'
import { ClientConnection } from '@odradek/transport'

/** The brokers report no removals to consumers, like Apache Kafka and release 0.11. */
export function withoutReports(): Disposable {
  const { send } = ClientConnection.prototype
  const method = mock.method(ClientConnection.prototype, 'send', function (this: ClientConnection, ...args: unknown[]) {
    if (args[0] === FetchRequest) args[2] = { ...(args[2] as object), unknownTaggedFields: undefined }
    return Reflect.apply(send, this, args)
  })
  return { [Symbol.dispose]: () => method.mock.restore() }
}
