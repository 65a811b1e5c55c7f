// Finds free ports for brokers whose address must be known before they start. The ports are below the ephemeral range
// (32768 and up), so the operating system does not assign them to another program in the meantime. If no candidate can
// be bound, the last one is returned and the broker reports the error.
import { createServer } from 'node:net'
import { Worker } from 'node:worker_threads'

const TRIES = 20
const WAIT_MS = 10_000

const candidates = (): number[] => Array.from({ length: TRIES }, () => 10_000 + Math.floor(Math.random() * 10_000))

/** Returns the first of `count` consecutive free ports. */
export async function freePort(host: string, count = 1): Promise<number> {
  const ports = candidates()
  while (ports.length > 1 && !(await canBindAll(host, ports[0], count))) ports.shift()
  return ports[0]
}

async function canBindAll(host: string, first: number, count: number): Promise<boolean> {
  for (let port = first; port < first + count; port++) {
    if ((await tryBind(host, port)) !== undefined) return false
  }
  return true
}

export async function isInUse({ host, port }: { readonly host: string; readonly port: number }): Promise<boolean> {
  return (await tryBind(host, port))?.code === 'EADDRINUSE'
}

function tryBind(host: string, port: number): Promise<NodeJS.ErrnoException | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy()).once('error', resolve)
    server.listen(port, host, () => server.close(() => resolve(undefined)))
  })
}

const search = `
const { workerData: { found, host, ports, count } } = require('node:worker_threads')
let bound = 0
const tell = () => {
  found[0] = ports[0]
  Atomics.notify(found, 0)
}
const server = require('node:net').createServer()
server.on('error', () => {
  if (ports.length === 1) return tell()
  ports.shift()
  bound = 0
  server.listen(ports[0], host)
})
server.on('listening', () => server.close(() => (++bound === count ? tell() : server.listen(ports[0] + bound, host))))
server.listen(ports[0], host)`

/** Finds a free port synchronously. This needs a thread and about 50 ms. */
export function freePortSync(host: string, count = 1): number {
  const found = new Int32Array(new SharedArrayBuffer(4))
  const worker = new Worker(search, {
    eval: true,
    execArgv: [],
    workerData: { found, host, ports: candidates(), count }
  })
  worker.unref()
  Atomics.wait(found, 0, 0, WAIT_MS)
  return found[0]
}
