// A listening socket that loads its server on the first connection, so that an unused port costs only the socket.
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { isWildcard } from '@odradek/base'
import type { Listener, ListenOptions } from '../ports.ts'

/** A server in this process, or a proxy for a server in another process. */
export interface ConnectionTaker {
  /** The socket is paused. */
  take(socket: Socket): void
  close(): Promise<void>
}

interface Loader {
  load(): Promise<ConnectionTaker>
  /** The next connection tries again, because the process may only have been out of file descriptors. */
  onLoadFailed(error: unknown): void
}

/** Also limits the connections that wait for the server to load. */
const CONNECTIONS_MAX = 1000
const SURPLUS_MAX = 100

/** Without a host Node binds every interface of both families, or of IPv4 on a machine without IPv6. */
export function hostToBind({ host, isIpv4Only }: Pick<ListenOptions, 'host' | 'isIpv4Only'>): string | undefined {
  return isWildcard(host) && !isIpv4Only ? undefined : host
}

/** Rejects with Node's error, such as `EADDRINUSE`. `close` also closes all connections. */
export async function listenLazily(
  { host, port, connectionsMax = CONNECTIONS_MAX }: { host: string; port: number; connectionsMax?: number },
  loader: Loader
): Promise<Listener> {
  const sockets = new Set<Socket>()
  let taker: Promise<ConnectionTaker | undefined> | undefined
  const server = createServer({ pauseOnConnect: true, allowHalfOpen: true, noDelay: true }, (socket) => {
    sockets.add(socket)
    socket.on('error', () => socket.destroy()).once('close', () => sockets.delete(socket))
    taker ??= loader.load().catch((error) => {
      loader.onLoadFailed(error)
      taker = undefined
      return undefined
    })
    void taker.then((loaded) => (loaded === undefined || socket.destroyed ? socket.destroy() : loaded.take(socket)))
  })
  // The server enforces its own limit. It must see the connections above it, because it may close an idle one for each.
  server.maxConnections = Math.max(connectionsMax, CONNECTIONS_MAX) + SURPLUS_MAX
  // The handler stays, because an accept can fail too.
  await new Promise<void>((resolve, reject) =>
    server.on('error', reject).listen({ host: hostToBind({ host }), port }, resolve)
  )
  return {
    host,
    port: (server.address() as AddressInfo).port,
    close: async () => {
      // This frees the port immediately. Its callback would wait for every child process that was sent a socket, and
      // Node never calls it if such a child exits before it has acknowledged the socket.
      server.close()
      try {
        // The server may still finish its requests.
        await (await taker)?.close()
      } finally {
        for (const socket of sockets) socket.destroy()
      }
    }
  }
}
