// Clients may connect to any server of an ensemble, but the leader serves them all. The other servers proxy the bytes
// in both directions. They send the client's address first, because ACLs may depend on it.
import type { Listener, Socket, World } from '@odradek/world'
import { JuteReader, JuteWriter } from './jute.ts'

const ADDRESS_BYTES_MAX = 200
const CONNECT_TIMEOUT_MS = 2_000

/**
 * Takes over a client's socket. `first` holds the bytes already received. `onClosed` is called when the client
 * disconnects.
 */
export function relayToLeader(
  world: World,
  client: Socket,
  first: Buffer,
  leader: { host: string; port: number },
  onClosed: () => void
): void {
  const waiting = [new JuteWriter().beginFrame().text(client.remoteAddress).frame(), first]
  let server: Socket | undefined
  const closing = new AbortController()
  client.setHandlers({
    onData(chunk) {
      if (server === undefined) waiting.push(chunk)
      else if (!server.write([chunk])) client.pause()
    },
    onDrain: () => server?.resume(),
    onEnd: () => server?.end(),
    onClose() {
      closing.abort()
      server?.destroy()
      onClosed()
    }
  })
  client.pause()
  const connected = (socket: Socket): void => {
    if (closing.signal.aborted) {
      socket.destroy()
      return
    }
    server = socket
    socket.setHandlers({
      onData(chunk) {
        if (!client.write([chunk])) socket.pause()
      },
      onDrain: () => client.resume(),
      onEnd: () => client.end(),
      onClose: (error) => (error === undefined ? client.end() : client.destroy())
    })
    if (socket.write(waiting)) client.resume()
  }
  world.network
    .connect({ ...leader, timeoutMs: CONNECT_TIMEOUT_MS, signal: closing.signal })
    .then(connected, () => client.destroy())
}

/** Accepts client connections that other servers relay. */
export function listenForRelays(
  world: World,
  address: { host: string; port: number },
  onClient: (socket: Socket, address: string, first: Buffer) => void
): Promise<Listener> {
  return world.network.listen(address, (socket) => {
    let head = Buffer.alloc(0)
    socket.setHandlers({
      onData(chunk) {
        head = Buffer.concat([head, chunk])
        if (head.length < 4) return
        const length = head.readInt32BE(0)
        if (length < 4 || length > ADDRESS_BYTES_MAX) socket.destroy()
        else if (head.length >= 8 && head.readInt32BE(4) !== length - 4) socket.destroy()
        else if (head.length >= 4 + length) onClient(socket, new JuteReader(head, 4).path(), head.subarray(4 + length))
      },
      onDrain: () => undefined,
      onEnd: () => undefined,
      onClose: () => undefined
    })
  })
}
