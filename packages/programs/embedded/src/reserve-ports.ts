// Reserves consecutive TCP ports for a cluster, whose nodes must know each other's ports before they listen.
// A port is reserved by holding the UDP port of the same number. That lock is visible to all processes, lasts while a
// broker is stopped, and ends with its process. Nothing reads from it.
import { createSocket, type Socket } from 'node:dgram'
import { isInUse } from '@odradek/server/free-port'

export interface Reservation {
  /** The first of the ports. */
  readonly port: number
  release(): void
}

const TRIES = 20
/** The range is below the ephemeral ports, which the operating system may assign to any program. */
const FIRST_PORT = 10_000
const PORT_RANGE = 10_000

/** If no candidate is free, the last one is returned, and the broker reports the error. */
export async function reservePorts(host: string, count: number): Promise<Reservation> {
  for (let attempt = 1; ; attempt++) {
    const port = FIRST_PORT + Math.floor(Math.random() * PORT_RANGE)
    const locks: Socket[] = []
    const release = (): void => {
      for (const lock of locks.splice(0)) lock.close()
    }

    let isFree = true
    for (let next = port; isFree && next < port + count; next++) {
      const lock = createSocket('udp4').unref()
      locks.push(lock)
      // Lock first: the probe listens briefly, which could fail the startup of the port's owner.
      isFree = (await acquire(lock, next)) && !(await isInUse({ host, port: next }))
    }
    if (isFree || attempt === TRIES) return { port, release }
    release()
  }
}

/** False only if another socket has the port, so that clusters also start in a sandbox that forbids UDP. */
function acquire(lock: Socket, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    lock.on('error', (error: NodeJS.ErrnoException) => resolve(error.code !== 'EADDRINUSE'))
    lock.bind({ port, address: '127.0.0.1', exclusive: true }, () => resolve(true))
  })
}
