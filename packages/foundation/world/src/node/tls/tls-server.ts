// Server-side TLS for accepted connections. Handshakes have a concurrency limit and a timeout. Connections over the
// limit wait without being read.
import { constants } from 'node:crypto'
import type * as net from 'node:net'
import * as tls from 'node:tls'
import type { Logger, TlsListenerOptions } from '../../ports.ts'
import { tlsContextOptions } from './tls.ts'
import { alertRecord, NO_CERTIFICATE, trafficSecretIn } from './tls-alert.ts'

const HANDSHAKES_MAX = 64
const WAITING_MAX = 1_000
/** After this time a handshake counts as slow and frees its slot, so that silent connections cannot lock out others. */
const SLOW_MS = 100
const SLOW_MAX = 1_000
const HANDSHAKE_TIMEOUT_MS = 10_000
const LOG_WINDOW_MS = 10_000
const LOGGED_FAILURES_MAX = 100
/** OpenSSL's errors for data that is not TLS. The client then gets no alert. */
const notTls: readonly unknown[] = [
  'ERR_SSL_WRONG_VERSION_NUMBER',
  'ERR_SSL_HTTP_REQUEST',
  'ERR_SSL_PACKET_LENGTH_TOO_LONG'
]
/** The fatal alert unexpected_message: a Kafka client without TLS then reports that the port uses TLS. */
const UNEXPECTED = Buffer.from([21, 3, 3, 0, 2, 2, 10])

const HANG_UP = 'socket hang up'

export interface TlsAcceptor {
  accept(socket: net.Socket): void
  close(): void
}

interface AcceptorOptions {
  readonly logger: Logger
  readonly onSecure: (socket: tls.TLSSocket) => void
  readonly whenOpen?: Promise<void>
  readonly onTlsRefused?: (address: string) => void
}

export function tlsAcceptor(current: () => TlsListenerOptions, options: AcceptorOptions): TlsAcceptor {
  const { onSecure, whenOpen } = options
  const waiting: net.Socket[] = []
  const handshakes = new Map<net.Socket, NodeJS.Timeout>()
  const slow = new Map<net.Socket, NodeJS.Timeout>()
  let isOpen = whenOpen === undefined
  const onFailure = failureReporter(options)
  const onDone = (secured: tls.TLSSocket): void => {
    end(underlyingSocket(secured) as net.Socket)
    onSecure(secured)
  }
  let inForce = current()
  let server = serverFor(inForce, onFailure, onDone)
  const beginWaiting = (): void => {
    if (!isOpen) return
    if (current() !== inForce) {
      inForce = current()
      server = serverFor(inForce, onFailure, onDone)
    }
    for (const socket of waiting.splice(0, HANDSHAKES_MAX - handshakes.size)) {
      handshakes.set(socket, setTimeout(onSlow, SLOW_MS, socket))
      socket.once('close', () => end(socket))
      server.emit('connection', socket)
    }
  }
  const end = (socket: net.Socket): void => {
    clearTimeout(handshakes.get(socket) ?? slow.get(socket))
    slow.delete(socket)
    if (handshakes.delete(socket)) beginWaiting()
  }
  const drop = (socket: net.Socket): void => {
    end(socket)
    socket.destroy()
  }
  const onSlow = (socket: net.Socket): void => {
    end(socket)
    const [oldest] = slow.keys()
    if (slow.size >= SLOW_MAX) drop(oldest)
    slow.set(socket, setTimeout(drop, HANDSHAKE_TIMEOUT_MS, socket))
  }
  void whenOpen?.then(() => {
    isOpen = true
    beginWaiting()
  })
  return {
    accept(socket) {
      socket.on('error', () => undefined)
      // Reading `remoteAddress` caches it, so that it is still available after the socket closes.
      if (socket.remoteAddress !== undefined && waiting.length < WAITING_MAX) waiting.push(socket)
      else socket.destroy()
      beginWaiting()
    },
    close() {
      for (const socket of [...waiting.splice(0), ...handshakes.keys(), ...slow.keys()]) drop(socket)
    }
  }
}

/** A new server also discards the old server's TLS sessions, which clients could resume without a certificate. */
function serverFor(
  options: TlsListenerOptions,
  onFailure: OnFailure,
  onSecure: AcceptorOptions['onSecure']
): tls.Server {
  const { clientAuth } = options
  const server = tls.createServer({
    ...contextOptions(options),
    allowHalfOpen: true,
    requestCert: clientAuth !== 'none',
    // Node would drop the client without an alert, and report a hang-up.
    rejectUnauthorized: false
  })
  // The context that the server creates itself omits allowPartialTrustChain.
  Object.assign(server, { _sharedCreds: serverContext(options) })
  server.on('tlsClientError', (error, secured) => {
    const socket = underlyingSocket(secured)
    onFailure(socket?.remoteAddress ?? 'unknown', (error as { reason?: string }).reason ?? error.message)
    if (socket !== undefined && notTls.includes((error as { code?: unknown }).code))
      socket.write(UNEXPECTED, () => secured.destroy())
    else secured.destroy()
  })
  const secrets = new WeakMap<tls.TLSSocket, Buffer>()
  if (clientAuth !== 'none')
    server.on('keylog', (line, secured) => {
      const secret = trafficSecretIn(line)
      if (secret !== undefined) secrets.set(secured, secret)
    })
  server.on('secureConnection', (secured) => {
    const secret = secrets.get(secured)
    secrets.delete(secured)
    const reason = certificateProblem(secured, clientAuth)
    if (reason === undefined || options.ignoresUntrusted) {
      onSecure(secured)
      return
    }
    onFailure(secured.remoteAddress ?? 'unknown', reason)
    underlyingSocket(secured)?.write(alertRecord(secured, reason, secret))
    secured.destroy()
  })
  return server
}

/**
 * A requested certificate may be missing, but must be valid. `authorized` is also true for a resumed session without a
 * certificate.
 */
function certificateProblem(secured: tls.TLSSocket, clientAuth: TlsListenerOptions['clientAuth']): string | undefined {
  if (clientAuth === 'none') return undefined
  if (secured.getPeerX509Certificate() === undefined) return clientAuth === 'required' ? NO_CERTIFICATE : undefined
  return secured.authorized ? undefined : String(secured.authorizationError)
}

type OnFailure = (address: string, reason: string) => void

/** Port probes disconnect without a handshake. They are not counted, and are logged only once per window. */
function failureReporter({ logger, onTlsRefused }: AcceptorOptions): OnFailure {
  let window = { startMs: Number.NEGATIVE_INFINITY, failures: 0, hangUps: 0 }
  return (address, reason) => {
    const nowMs = performance.now()
    if (nowMs - window.startMs >= LOG_WINDOW_MS) window = { startMs: nowMs, failures: 0, hangUps: 0 }
    if (reason !== HANG_UP) onTlsRefused?.(address)
    if (reason === HANG_UP ? window.hangUps++ > 0 : window.failures++ >= LOGGED_FAILURES_MAX) return
    const message = `Failed authentication with /${address} (SSL handshake failed: ${reason})`
    logger.log('INFO', 'org.apache.kafka.common.network.Selector', message)
  }
}

function underlyingSocket(secured: tls.TLSSocket): net.Socket | undefined {
  return (secured as unknown as { _parent?: net.Socket })._parent
}

/** Throws when OpenSSL refuses a key, a certificate or all cipher suites. */
export function serverContext(options: TlsListenerOptions): tls.SecureContext {
  return tls.createSecureContext(contextOptions(options))
}

function contextOptions(options: TlsListenerOptions): tls.SecureContextOptions {
  return {
    ...tlsContextOptions(options),
    honorCipherOrder: true,
    sessionIdContext: 'odradek',
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION
  }
}
