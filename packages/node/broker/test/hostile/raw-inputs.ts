// Inputs for the doors that come before any request: TLS handshakes, and the HTTP of /metrics.
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import type { Report } from './node.ts'

export interface RawInput {
  readonly name: string
  /** Resolves when its connections have ended. */
  send(ports: Report): Promise<unknown>
}

const host = '127.0.0.1'

/** Ends the socket when it is ready, and waits until the node has closed it too. */
function finish(socket: Socket, readyEvent: string, bytes: Buffer | string): Promise<unknown> {
  socket.on('error', () => undefined).once(readyEvent, () => socket.resume().end(bytes))
  return new Promise((resolve) => socket.once('close', resolve))
}

function atOnce(name: string, count: number, open: (ports: Report) => Promise<unknown>): RawInput {
  return { name, send: (ports) => Promise.all(Array.from({ length: count }, () => open(ports))) }
}

/** A ClientHello that announces 16 MB, in records of the largest size. */
function endlessHello(): Buffer {
  const record = Buffer.concat([Buffer.from('1603014000', 'hex'), Buffer.from('01ffffff', 'hex'), Buffer.alloc(16_380)])
  return Buffer.concat(Array(64).fill(record))
}

export function rawInputs(): RawInput[] {
  const toTls = (bytes: Buffer) => (ports: Report) => finish(connect(ports.tlsPort, host), 'connect', bytes)
  const toMetrics = (text: string) => (ports: Report) => finish(connect(ports.metricsPort, host), 'connect', text)
  const scrape = 'GET /metrics HTTP/1.1\r\nHost: a\r\n'
  return [
    atOnce('TLS: many handshakes', 300, ({ tlsPort: port }) =>
      finish(connectTls({ host, port, rejectUnauthorized: false }), 'secureConnect', '')
    ),
    atOnce('TLS: an endless hello', 50, toTls(endlessHello())),
    atOnce('TLS: half a hello', 500, toTls(endlessHello().subarray(0, 9))),
    atOnce('TLS: no TLS', 500, toTls(Buffer.alloc(10_000, 'x'))),
    atOnce('/metrics: many scrapers', 200, toMetrics(`${scrape}\r\n`)),
    atOnce('/metrics: many scrapes on a connection', 16, toMetrics(`${scrape}\r\n`.repeat(2_000))),
    atOnce('/metrics: compressed scrapes', 16, toMetrics(`${scrape}Accept-Encoding: gzip\r\n\r\n`.repeat(200))),
    atOnce('/metrics: endless headers', 16, toMetrics(scrape + 'a: b\r\n'.repeat(500_000))),
    atOnce('/metrics: an endless path', 16, toMetrics(`GET /${'x'.repeat(5_000_000)}`))
  ]
}
