// The limits of the console and of the schema registry, on the HTTP server of `world`.
import { Shares } from '@odradek/base'
import type { Console } from '@odradek/console'
import type { Logger, ServedRequest, ServedResponse, TlsListenerOptions } from '@odradek/world'
import { createHttpServer, type Upgrade } from '@odradek/world/http-server'
import { type KeySource, readClientTrust, readPem } from '../services/key-store.ts'
import type { ConnectionTaker } from '../services/listener.ts'

const BODY_BYTES_MAX = 2 * 1024 * 1024
const ALL_BODIES_BYTES_MAX = 96 * 1024 * 1024
const ADDRESS_BODIES_BYTES_MAX = 32 * 1024 * 1024
/** Bodies are counted in blocks. Those of at most one block always pass. */
const BLOCK_BYTES = 16 * 1024
/** Has the fields of the console's errors and of the registry's. */
const BUSY: ServedResponse = {
  status: 503,
  headers: { 'content-type': 'application/json', 'retry-after': '1' },
  body: JSON.stringify({
    code: 'CONSOLE_BUSY',
    error_code: 50301,
    message: 'Too many large requests at once: try again'
  })
}
const LIMITS = {
  connectionsMax: 1000,
  connectionsPerAddressMax: 200,
  /** The id of an event has an offset for each partition of its topic. */
  headerBytesMax: 256 * 1024,
  headersMs: 30_000,
  requestMs: 30_000
}

/** Browsers break off many handshakes, so only errors are printed. */
const logger: Logger = {
  isEnabled: (level) => level === 'ERROR',
  log: (level, _, message, error) => level === 'ERROR' && console.error(`${message}: ${error}`)
}

export type ConsoleHandler = Pick<Console, 'answer'> & { close?(): Promise<void> }

/** With `pem`, a key and its certificates, it serves TLS. Renewed ones are read from `keySource`. */
export function createConsoleServer(
  console: ConsoleHandler,
  pem?: string,
  keySource?: KeySource,
  trust?: Partial<TlsListenerOptions>
): ConnectionTaker {
  const tlsOptions = (text = pem) => ({ key: text, cert: text, clientAuth: 'none' }) as const
  const tls = pem === undefined ? undefined : { ...tlsOptions(), ...trust }
  const renewTls =
    keySource &&
    (async () => ({ ...tlsOptions(await readPem(keySource, 'server')), ...(await readClientTrust(keySource)) }))
  const onWebSocket = async (upgrade: Upgrade) =>
    (await import('./socket.ts')).serveSocket(console, { ...upgrade, messageBytesMax: BODY_BYTES_MAX })
  const server = createHttpServer({ ...LIMITS, tls, renewTls, logger, onWebSocket }, createConsoleHandler(console))
  return {
    take: server.take,
    close: async () => {
      await server.drain()
      await server.close()
      await console.close?.()
    }
  }
}

/**
 * A body is read before its login is checked, so the bodies in progress have a limit, of which an address gets a part.
 */
export function createConsoleHandler(console: ConsoleHandler): (request: ServedRequest) => Promise<ServedResponse> {
  const blocks = new Shares(ALL_BODIES_BYTES_MAX / BLOCK_BYTES, ADDRESS_BODIES_BYTES_MAX / BLOCK_BYTES)
  return async (request) => {
    const releases: (() => void)[] = []
    const reserve = (bytes: number): boolean => {
      while (bytes > BLOCK_BYTES && releases.length * BLOCK_BYTES < bytes) {
        const release = blocks.take(request.address ?? '')
        if (release === undefined) return false
        releases.push(release)
      }
      return true
    }
    try {
      const body = await readText(request, reserve)
      // The server writes pieces of bytes as it writes those of text.
      if (typeof body === 'string') return (await console.answer({ ...request, body })) as ServedResponse
      const refusal = body.isTooLong
        ? ((await console.answer({ ...request, body: '', exceededBytes: BODY_BYTES_MAX })) as ServedResponse)
        : BUSY
      return { ...refusal, headers: { ...refusal.headers, connection: 'close' } }
    } finally {
      for (const release of releases) release()
    }
  }
}

/** A body that is too long, or for which there is no room, is dropped. */
async function readText(
  { body }: ServedRequest,
  reserve: (bytes: number) => boolean
): Promise<string | { readonly isTooLong: boolean }> {
  let chunks: Buffer[] | undefined = []
  let bytes = 0
  for await (const chunk of body) {
    bytes += chunk.length
    // A client that is still sending would see a broken connection instead of the refusal.
    if (bytes > 8 * BODY_BYTES_MAX) break
    if (chunks !== undefined && bytes <= BODY_BYTES_MAX && reserve(bytes)) chunks.push(chunk)
    else chunks = undefined
  }
  const isTooLong = bytes > BODY_BYTES_MAX
  return isTooLong || chunks === undefined ? { isTooLong } : Buffer.concat(chunks).toString()
}
