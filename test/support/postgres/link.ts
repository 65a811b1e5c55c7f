// A proxy on loopback that stands for the network between a source and its database.
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { freePort } from '../brokers.ts'

/** Data in either direction keeps its order, and passes once the result of `hold` has resolved. */
export async function startLink(
  targetPort: number,
  hold: (data: Buffer) => unknown
): Promise<{ port: number } & Disposable> {
  const sockets = new Set<Socket>()
  const forward = (from: Socket, to: Socket): void => {
    let sent: Promise<unknown> = Promise.resolve()
    sockets.add(from.setNoDelay())
    from.on('data', (data: Buffer) => {
      sent = Promise.all([sent, hold(data)]).then(() => to.write(data))
    })
    from.on('error', () => to.destroy())
    from.on('close', () => void sent.then(() => to.end()))
  }
  const server = createServer((client) => {
    const target = connect(targetPort, '127.0.0.1')
    forward(client, target)
    forward(target, client)
  })
  const port = await freePort()
  await once(server.listen(port, '127.0.0.1'), 'listening')
  return {
    port,
    [Symbol.dispose]() {
      server.close()
      for (const socket of sockets) socket.destroy()
    }
  }
}
