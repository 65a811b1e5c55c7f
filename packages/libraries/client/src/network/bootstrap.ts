import { isError } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { KafkaError } from '../errors.ts'

export interface Endpoint {
  readonly host: string
  readonly port: number
}

export type FindBrokers = () => readonly string[] | Promise<readonly string[]>

/** The last colon precedes the port, as in Java's clients: an IPv6 address needs no brackets. */
const ADDRESS = /^(?:[\w.-]+:\/\/)?(?:\[([^\]]+)\]|([^:/]+|[\da-f.]*:[\da-f.]*:[\da-f:.]*(?:%\w+)?)):(\d{1,5})$/i

/**
 * `host:port,[::1]:9092`, or a list of such strings; the port is required. A listener name before an address
 * (`PLAINTEXT://host:port`, as Testcontainers writes it) has no effect, as with Java's clients; security.protocol
 * selects the protocol. Duplicates are removed.
 */
export function parseBrokers(brokers: string | readonly string[]): readonly Endpoint[] {
  const texts = (typeof brokers === 'string' ? [brokers] : brokers)
    .flatMap((text) => text.split(','))
    .map((text) => text.trim())
  const found = new Map<string, Endpoint>()
  for (const text of texts) {
    if (text === '') continue
    const [, bracketed, plain, digits] = ADDRESS.exec(text) ?? []
    const port = Number(digits)
    if (digits === undefined || port < 1 || port > 65_535)
      throw invalidBrokers(`"${text}" in bootstrap.servers is not host:port`)
    found.set(text, { host: bracketed ?? plain, port })
  }
  if (found.size === 0) throw invalidBrokers('bootstrap.servers names no broker: set at least one host:port')
  return [...found.values()]
}

function invalidBrokers(message: string): KafkaError {
  return new KafkaError(ErrorCode.INVALID_CONFIG, { message })
}

export function isSameAddress(a: Endpoint, b: Endpoint): boolean {
  return a.host === b.host && a.port === b.port
}

export function isUnknownHost(error: KafkaError): boolean {
  for (let cause: unknown = error; isError(cause); cause = cause.cause) {
    if ((cause as { code?: unknown }).code === 'ENOTFOUND') return true
  }
  return false
}
