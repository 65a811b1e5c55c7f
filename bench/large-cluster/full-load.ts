// Saturates a node with small produce requests. The frames are encoded once and the responses are only counted, so that
// the node is the limit and not this process.
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { encodeBatch } from '@odradek/protocol'
import { type Cluster, LOCAL } from './cluster.ts'
import { encodeRequest, range } from './connection.ts'

const PRODUCERS = 32
const IN_FLIGHT = 5
const PARTITIONS_PER_REQUEST = 20
const RAMP_UP_MS = 200
const SIZE_BYTES = 4

/** The socket emits `response` for each frame, whose bytes it drops. */
export async function openCountingSocket(port: number): Promise<Socket> {
  const socket = connect({ port, host: '127.0.0.1', noDelay: true })
  let [size, sizeBytes, missingBytes] = [0, 0, 0]
  socket.on('data', (chunk: Buffer) => {
    for (let at = 0; at < chunk.length;) {
      if (sizeBytes < SIZE_BYTES) {
        size = size * 256 + chunk[at++]
        sizeBytes++
        missingBytes = size
        continue
      }
      const taken = Math.min(missingBytes, chunk.length - at)
      at += taken
      missingBytes -= taken
      if (missingBytes > 0) return
      size = sizeBytes = 0
      socket.emit('response')
    }
  })
  socket.on('end', () => socket.destroy(new Error('the node closed a connection')))
  await once(socket, 'connect')
  return socket
}

export class FullLoad implements Disposable {
  /** The number of produce requests that have been responded to. */
  served = 0
  readonly #sockets: Socket[] = []

  static async start({ ports, size }: Cluster): Promise<FullLoad> {
    const load = new FullLoad()
    const records = encodeBatch({ records: [{ value: 'x' }], timestamp: Date.now() })
    for (const producer of range(PRODUCERS)) {
      const partitionData = range(PARTITIONS_PER_REQUEST).map((index) => ({
        index: (producer * PARTITIONS_PER_REQUEST + index) % size.localPartitions,
        records
      }))
      const topicData = [{ name: LOCAL, partitionData }]
      const request = encodeRequest('Produce', 11, { acks: 1, timeoutMs: 30_000, topicData })
      const socket = await openCountingSocket(ports.broker)
      load.#sockets.push(socket)
      socket.on('response', () => {
        load.served++
        socket.write(request)
      })
      for (const _ of range(IN_FLIGHT)) socket.write(request)
    }
    await setTimeout(RAMP_UP_MS)
    return load
  }

  [Symbol.dispose](): void {
    for (const socket of this.#sockets) socket.destroy()
  }
}
