import * as net from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { ConnectOptions, Listener, ListenOptions, Logger, Network, Socket } from '../ports.ts'
import { nodeTimers } from './clock.ts'
import { addresses, canonicalNames, describeMachine, Resolver } from './dns.ts'
import { hostToBind, listenLazily } from './lazy-listener.ts'
import { adopt, NodeSocket, ReadBuffers, SCRATCH_BYTES, SOCKET_OPTIONS, securedSocket } from './socket.ts'
import { readInto } from './tls/tls-streams.ts'

/** The open connections of this process's built-in services, by `connectionKey`. */
const serviceConnections = new Map<string, Socket>()

/** A connection as its server sees it. */
interface AcceptedConnection {
  readonly clientAddress: string
  readonly clientPort: number
  readonly localPort: number
}

const connectionKey = ({ clientAddress, clientPort, localPort }: AcceptedConnection): string =>
  `${clientAddress} ${clientPort} ${localPort}`

/** Whether a world of this process with `isService` has opened the connection. */
export function isServiceConnection(connection: AcceptedConnection): boolean {
  return serviceConnections.has(connectionKey(connection))
}

function recordServiceConnection(socket: NodeSocket): Socket {
  const { localAddress, localPort, remotePort } = socket
  const key = connectionKey({ clientAddress: localAddress, clientPort: localPort, localPort: remotePort })
  serviceConnections.set(key, socket)
  socket.whenClosed(() => {
    // A new connection may already use the same port.
    if (serviceConnections.get(key) === socket) serviceConnections.delete(key)
  })
  return socket
}

export function createNodeNetwork(logger: Logger, { isService = false, tunesSockets = false } = {}): Network {
  const scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES)
  const resolver = new Resolver()
  // The HTTP modules need megabytes, and most processes never use them.
  let http: Promise<Pick<Network, 'request'>> | undefined
  return {
    listen: (options, onConnection) =>
      listen(options, (socket) => onConnection(tunesSockets ? socket.tune() : socket), { logger, scratch }),
    connect(options) {
      const connecting = connect(options, { scratch, resolver })
      return isService ? connecting.then(recordServiceConnection) : connecting
    },
    checkTls: async (options) => void (await import('./tls/tls-server.ts')).serverContext(options),
    machine: describeMachine,
    canonicalNames,
    addresses,
    async serveHttp(options, handler) {
      if (options.tls !== undefined) (await import('./tls/tls-server.ts')).serverContext(options.tls)
      return await listenLazily(options, {
        load: async () => (await import('./http-server.ts')).createHttpServer({ ...options, logger }, handler),
        onLoadFailed: (error) =>
          logger.log('ERROR', 'kafka.network.Acceptor', 'The HTTP server cannot be loaded', error)
      })
    },
    async request(options) {
      http ??= import('./http.ts').then(({ HttpClient }) => new HttpClient(process.env))
      return await (await http).request(options)
    }
  }
}

async function listen(
  options: ListenOptions,
  onConnection: (socket: NodeSocket) => void,
  { logger, scratch }: { logger: Logger; scratch: Buffer }
): Promise<Listener> {
  const { tls, whenOpen, onTlsRefused } = options
  const onSecure = (secured: TLSSocket): void => onConnection(securedSocket(secured, scratch))
  // The module needs megabytes, so it is loaded only for listeners with TLS.
  const acceptor =
    tls === undefined
      ? undefined
      : (await import('./tls/tls-server.ts')).tlsAcceptor(tls, { logger, onSecure, whenOpen, onTlsRefused })
  const server = net.createServer({ ...SOCKET_OPTIONS, pauseOnConnect: true }, (accepted) => {
    if (acceptor !== undefined) {
      acceptor.accept(accepted)
      return
    }
    const reads = new ReadBuffers(scratch)
    onConnection(new NodeSocket(adopt(accepted, { ...SOCKET_OPTIONS, allowHalfOpen: true }, reads), reads))
  })
  return new Promise((resolve, reject) => {
    server.once('error', reject)
    server.listen({ host: hostToBind(options), port: options.port, backlog: options.backlog }, () => {
      server.removeListener('error', reject)
      // Later errors affect a single accept (no file descriptor left, a closed connection): the listener continues.
      server.on('error', (error) =>
        logger.log('ERROR', 'kafka.network.Acceptor', 'Error while accepting connection', error)
      )
      const address = server.address() as net.AddressInfo
      resolve({
        host: options.host,
        port: address.port,
        // close() frees the port immediately; its callback would wait for the open sockets.
        async close() {
          server.close()
          acceptor?.close()
        }
      })
    })
  })
}

/** The functions that only some connections need. */
interface Loaded {
  readonly secure: typeof import('./tls/tls.ts').secure | undefined
  readonly setBuffers: typeof import('./socket-buffers.ts').setSocketBuffers | undefined
}

interface Shared {
  readonly scratch: Buffer
  readonly resolver: Resolver
}

async function connect(options: ConnectOptions, shared: Shared): Promise<NodeSocket> {
  const secure = options.tls === undefined ? undefined : (await import('./tls/tls.ts')).secure
  const setBuffers = options.socketBuffers && (await import('./socket-buffers.ts')).setSocketBuffers
  return await open(options, shared, { secure, setBuffers })
}

function open(
  options: ConnectOptions,
  { scratch, resolver }: Shared,
  { secure, setBuffers }: Loaded
): Promise<NodeSocket> {
  const { host, port, timeoutMs, tls, socketBuffers, signal } = options
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const reads = new ReadBuffers(scratch)
    // With TLS this socket carries encrypted bytes, so it gets no read hook.
    const onread = tls === undefined ? reads : undefined
    const socket = net.connect({ ...SOCKET_OPTIONS, host, port, lookup: resolver.lookup, onread })
    const onSilent = resolver.watch(host)
    socket.once('close', () => socket.bytesRead === 0 && onSilent())
    socket.pause() // The socket stays paused until it has handlers.
    const timer = timeoutMs === undefined ? undefined : nodeTimers.schedule(timeoutMs, onTimeout)
    function onTimeout(): void {
      const error: NodeJS.ErrnoException = new Error(`connect ETIMEDOUT ${host}:${port} after ${timeoutMs} ms`)
      error.code = 'ETIMEDOUT'
      onError(error)
      socket.destroy(error)
    }
    function onAbort(): void {
      onError(signal?.reason)
      socket.destroy()
    }
    function onError(error: Error): void {
      endAttempt()
      reject(error)
    }
    function endAttempt(): void {
      timer?.cancel()
      signal?.removeEventListener('abort', onAbort)
    }
    signal?.addEventListener('abort', onAbort)
    socket.once('error', onError)
    socket.once('connect', () => {
      if (socketBuffers !== undefined) setBuffers?.(socket, socketBuffers)
      if (tls !== undefined && secure !== undefined) {
        secure(socket, host, tls).then((secured) => {
          endAttempt()
          readInto(secured.pause(), reads)
          resolve(new NodeSocket(secured, reads))
        }, onError)
        return
      }
      endAttempt()
      socket.removeListener('error', onError)
      resolve(new NodeSocket(socket, reads))
    })
  })
}
