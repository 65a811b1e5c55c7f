// The limits of the console and of the schema registry, on the HTTP server of `world`.
import type { Console } from '@odradek/console'
import type { Logger, ServedRequest, ServedResponse } from '@odradek/world'
import { createHttpServer, type Upgrade } from '@odradek/world/http-server'
import { type KeySource, readPem } from './key-store.ts'
import type { ConnectionTaker } from './listener.ts'

const BODY_BYTES_MAX = 2 * 1024 * 1024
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
export function createConsoleServer(console: ConsoleHandler, pem?: string, keySource?: KeySource): ConnectionTaker {
  const tlsOptions = (text = pem) => ({ key: text, cert: text, clientAuth: 'none' }) as const
  const tls = pem === undefined ? undefined : tlsOptions()
  const renewTls = keySource && (async () => tlsOptions(await readPem(keySource, 'server')))
  const onWebSocket = async (upgrade: Upgrade) =>
    (await import('./socket.ts')).serveSocket(console, { ...upgrade, messageBytesMax: BODY_BYTES_MAX })
  const server = createHttpServer({ ...LIMITS, tls, renewTls, logger, onWebSocket }, (request) =>
    respond(console, request)
  )
  return {
    take: server.take,
    close: async () => {
      await server.close()
      await console.close?.()
    }
  }
}

async function respond(console: ConsoleHandler, request: ServedRequest): Promise<ServedResponse> {
  const body = await readText(request)
  if (body !== undefined) return await console.answer({ ...request, body })
  const refusal = await console.answer({ ...request, body: '', exceededBytes: BODY_BYTES_MAX })
  return { ...refusal, headers: { ...refusal.headers, connection: 'close' } }
}

/** Undefined for a body that is too long. */
async function readText({ body }: ServedRequest): Promise<string | undefined> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of body) {
    bytes += chunk.length
    // A client that is still sending would see a broken connection instead of the refusal.
    if (bytes > 8 * BODY_BYTES_MAX) break
    if (bytes <= BODY_BYTES_MAX) chunks.push(chunk)
  }
  return bytes > BODY_BYTES_MAX ? undefined : Buffer.concat(chunks).toString()
}
