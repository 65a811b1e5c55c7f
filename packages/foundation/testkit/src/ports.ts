// Ports for servers whose address a test needs before they start, or again after a restart.
//
// A port from `listen(0)` is not safe after it is closed, because the system may assign it to any outgoing connection.
// These ports are below the ephemeral range. Each belongs to a block whose last port stays bound until this process
// exits, so that concurrent test files never get the same block.
import { createServer, type Server } from 'node:net'

/** Above the ports that a broker chooses automatically, because a broker does not know about these blocks. */
const FIRST_PORT = 20_400
const BLOCK_PORTS = 8
const BLOCKS = 1_500
const TRIES = 200

/**
 * A free port of 127.0.0.1. The six ports after it are free too, for the controller of `--port` and for `--brokers 3`.
 */
export async function freePort(): Promise<number> {
  for (let tries = 0; tries < TRIES; tries++) {
    const first = FIRST_PORT + BLOCK_PORTS * Math.floor(Math.random() * BLOCKS)
    if (await claimBlock(first)) return first
  }
  throw new Error(`No free port was found in ${TRIES} tries`)
}

/** A free port for a broker with zookeeper.connect, which also listens 1000 ports above it. */
export async function freePortWithQuorum(): Promise<number> {
  for (let tries = 0; tries < TRIES; tries++) {
    const port = (await freePort()) - 1000
    if (port >= FIRST_PORT && (await claimBlock(port))) return port
  }
  throw new Error(`No free pair of ports was found in ${TRIES} tries`)
}

async function claimBlock(first: number): Promise<boolean> {
  const claim = await bind(first + BLOCK_PORTS - 1)
  if (claim === undefined) return false
  claim.unref()
  const probes = await Promise.all(Array.from({ length: BLOCK_PORTS - 1 }, (_, index) => bind(first + index)))
  await Promise.all(probes.map((probe) => probe?.[Symbol.asyncDispose]()))
  return !probes.includes(undefined)
}

export function freePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, freePort))
}

function bind(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy()).once('error', () => resolve(undefined))
    server.listen(port, '127.0.0.1', () => resolve(server))
  })
}
