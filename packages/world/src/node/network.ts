import * as net from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { ConnectOptions, Listener, ListenOptions, Logger, Network, Socket } from '../ports.ts'
import { nodeTimers } from './clock.ts'
import { addresses, canonicalNames, describeMachine, Resolver } from './dns.ts'
import { hostToBind, listenLazily } from './lazy-listener.ts'
import { adopt, NodeSocket, ReadBuffers, SCRATCH_BYTES, SOCKET_OPTIONS, securedSocket } from './socket.ts'
import { MovableSocket } from './threads/movable-socket.ts'
import { NetworkThreads, type NetworkThreadsOptions } from './threads/network-threads.ts'
import { type Handshake, secureOnThread, shakeHandsOnThread } from './threads/thread-handshake.ts'

export function createNodeNetwork(logger: Logger, threadOptions?: NetworkThreadsOptions): Network {
  const threads = threadOptions && new NetworkThreads(threadOptions, logger)
  const scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES)
  const resolver = new Resolver()
  // The HTTP modules need megabytes, and most processes never use them.
  let http: Promise<Pick<Network, 'request'>> | undefined
  return {
    listen: (options, onConnection) =>
      listen(options, onConnection, { logger, scratch, threads: options.threadLimits && threads }),
    inspection: threads && ((part) => threads.inspection(part)),
    connect: (options) => connect(options, { scratch, resolver, threads: options.mayUseThread ? threads : undefined }),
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
  onConnection: (socket: Socket) => void,
  { logger, scratch, threads }: { logger: Logger; scratch: Buffer; threads: NetworkThreads | undefined }
): Promise<Listener> {
  const { tls, whenOpen, onTlsRefused, threadLimits } = options
  if (threadLimits !== undefined) threads?.setLimits(threadLimits)
  const onSocket = (socket: NodeSocket): void =>
    onConnection(threads === undefined ? socket : new MovableSocket(socket, threads))
  const onSecure = (secured: TLSSocket): void => onSocket(securedSocket(secured, scratch))
  const elsewhere = threads && ((handshake: Handshake) => shakeHandsOnThread(threads, handshake, onConnection))
  // The module needs megabytes, so it is loaded only for listeners with TLS.
  const acceptor =
    tls === undefined
      ? undefined
      : (await import('./tls/tls-server.ts')).tlsAcceptor(tls, { logger, onSecure, elsewhere, whenOpen, onTlsRefused })
  const server = net.createServer({ ...SOCKET_OPTIONS, pauseOnConnect: true }, (accepted) => {
    if (acceptor !== undefined) {
      acceptor.accept(accepted)
      return
    }
    const reads = new ReadBuffers(scratch)
    onSocket(new NodeSocket(adopt(accepted, { ...SOCKET_OPTIONS, allowHalfOpen: true }, reads), reads))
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
  readonly threads: NetworkThreads | undefined
}

async function connect(options: ConnectOptions, shared: Shared): Promise<Socket> {
  const secure = options.tls === undefined ? undefined : (await import('./tls/tls.ts')).secure
  const setBuffers = options.socketBuffers && (await import('./socket-buffers.ts')).setSocketBuffers
  return await open(options, shared, { secure, setBuffers })
}

function open(
  options: ConnectOptions,
  { scratch, resolver, threads }: Shared,
  { secure, setBuffers }: Loaded
): Promise<Socket> {
  const { host, port, timeoutMs, tls, socketBuffers } = options
  return new Promise((resolve, reject) => {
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
      reject(error)
      socket.destroy(error)
    }
    function onError(error: Error): void {
      timer?.cancel()
      reject(error)
    }
    socket.once('error', onError)
    socket.once('connect', () => {
      if (socketBuffers !== undefined) setBuffers?.(socket, socketBuffers)
      if (tls !== undefined && secure !== undefined) {
        const onLoop = (secured: TLSSocket): Socket => new NodeSocket(secured.pause().on('data', reads.onData), reads)
        const securing =
          (threads && secureOnThread(threads, socket, { host, tls })) ?? secure(socket, host, tls).then(onLoop)
        securing.then((secured) => {
          timer?.cancel()
          resolve(secured)
        }, onError)
        return
      }
      timer?.cancel()
      socket.removeListener('error', onError)
      const plain = new NodeSocket(socket, reads)
      resolve(threads === undefined ? plain : new MovableSocket(plain, threads, 'responses'))
    })
  })
}
