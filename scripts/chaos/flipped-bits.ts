// Flips real bits in the files of all replicas of a partition, each in other batches, while the loads run. After a pass
// of the scrubbers every replica must have its old bytes again. The topic is its own, because a consumer of a load that
// came before the scrubber would rightly fail with a CRC error.
import { closeSync, globSync, openSync, readFileSync, writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Prng } from '@odradek/base'
import { Kafka } from '@odradek/client'
import { scrubCluster } from '@odradek/operations/checkup'
import { iterateBatches } from '@odradek/protocol'

const BATCHES = 24
const VALUE_BYTES = 100_000
const HEADER_BYTES = 61
const REPAIR_MS = 120_000

/** `directories` has the log directories of each node. */
export async function flipBits(
  brokers: string,
  directories: readonly (readonly string[])[],
  random: Prng
): Promise<void> {
  await using kafka = new Kafka({ brokers })
  const admin = kafka.admin()
  const name = `flipped-${random.below(1e9)}`
  const deadlineMs = performance.now() + REPAIR_MS
  const pause = (): Promise<void> => {
    if (performance.now() > deadlineMs) throw new Error(`the replicas of ${name} differ after ${REPAIR_MS} ms`)
    return sleep(300)
  }
  const replicationFactor = directories.length
  const configs = { 'segment.bytes': 1 << 20, 'min.insync.replicas': replicationFactor }
  await admin.createTopics([{ name, numPartitions: 1, replicationFactor, configs }])
  const producer = kafka.producer()
  for (let count = 0; count < BATCHES; count++) await producer.send(name, { value: Buffer.alloc(VALUE_BYTES, count) })
  const segments = (node: number): string[] =>
    globSync(directories[node].map((path) => `${path}/${name}-0/*.log`)).sort()
  const bytesOf = (node: number): Buffer => Buffer.concat(segments(node).map((path) => readFileSync(path)))
  const intact = bytesOf(0)
  for (const node of directories.keys())
    for (const path of segments(node)) {
      // A wrong base offset casts doubt on the next batch too, which the third replica then has.
      const bytes = readFileSync(path)
      const own = iterateBatches(bytes).filter(({ baseOffset }) => baseOffset % replicationFactor === node)
      if (own.length === 0) continue
      const { end, sizeInBytes } = random.pick(own)
      const position = end - sizeInBytes + random.below(random.pick([HEADER_BYTES, sizeInBytes]))
      const file = openSync(path, 'r+')
      writeSync(file, Buffer.of(bytes[position] ^ (1 << random.below(8))), 0, 1, position)
      closeSync(file)
    }
  for (let pass = 0; !directories.every((_, node) => bytesOf(node).equals(intact)); pass++) {
    await scrubCluster(admin, `${name}-${pass}`, pause)
    await pause()
  }
  await admin.deleteTopics([name])
}
