// odradek topic salvage: reads a log that no broker serves, and sends its records to a topic.
import { resolve } from 'node:path'
import { OdradekError, readTopicDurationMs } from '@odradek/base'
import type { Admin, Producer, ProducerRecord } from '@odradek/client'
import { createNodeWorld, nodeDisk } from '@odradek/world/node'
import type { SalvagedLog } from '../salvage.ts'
import { usageError, type Verb } from './support/arguments.ts'
import { adminSettings, withKafka } from './support/connect.ts'

const RECORD_BYTES_MAX = 32 * 1024 * 1024
/** Limits the records that are in flight before their acknowledgements are awaited. */
const WINDOW = { records: 10_000, bytes: 4 * 1024 * 1024 }

export const salvage: Verb = {
  spec: {
    usage: 'topic salvage NAME FOLDER',
    about:
      'Recovers the committed records in a partition directory, such as a stray one, by sending them to the same partition of a topic.\n' +
      'The records get new offsets.',
    exitCodes: { 2: 'some records could not be salvaged; the output lists them' },
    options: {
      tier: { value: 'URL|DIR', help: "the tiered storage location that holds the log's older segments" },
      'topic-id': { value: 'ID', help: 'with --tier: the original topic id, if the directory no longer exists' },
      'from-offset': {
        value: 'N',
        help: 'skip records before this offset; required if no checkpoint has the log start offset'
      },
      append: { help: 'send the records even if the target partition is not empty' },
      'dry-run': { help: 'count the records without sending them' }
    },
    least: 2,
    most: 2
  },
  async run(args, io) {
    const [topic, folder] = args.rest
    const tier = args.text('tier')
    const fromOffset = args.number('from-offset')
    if (args.has('topic-id') && tier === undefined)
      throw usageError('--topic-id requires --tier with the location of the remote store')

    const { openSalvage } = await import('../salvage.ts')
    const log = await openSalvage({
      disk: nodeDisk,
      folder: resolve(io.cwd, folder),
      store: tier === undefined ? undefined : await openStore(tier.includes('://') ? tier : resolve(io.cwd, tier)),
      topicId: args.text('topic-id'),
      fromOffset,
      signal: io.signal
    })

    return await withKafka(args, io, async (kafka, settings) => {
      const admin = kafka.admin(await adminSettings(settings))
      await checkTarget(admin, { topic, ...log }, args.has('append'))
      await checkRetention(admin, topic, Date.now() - log.oldestMs)

      const { producerConfigDefinitions } = await import('@odradek/config')
      const known = Object.fromEntries(Object.entries(settings).filter(([name]) => producerConfigDefinitions.has(name)))
      const isDryRun = args.has('dry-run')
      const { forCopies } = await import('@odradek/client/internal')
      const producer = isDryRun
        ? undefined
        : forCopies(kafka.producer({ 'max.request.size': RECORD_BYTES_MAX, ...known }))
      const count = await sendRecords(log, topic, producer)

      const what = `${count} records from before offset ${log.endOffset}`
      io.out(`${isDryRun ? 'Would send' : 'Sent'} ${what} to ${topic}-${log.partition}.\n`)
      for (const sentence of log.leftOut) io.out(`Left out: ${sentence}\n`)
      return log.leftOut.length === 0 ? 0 : 2
    })
  }
}

async function openStore(url: string) {
  const { BrokerConfig, tierProperties } = await import('@odradek/config')
  const { openRemoteStorage } = await import('@odradek/remote')
  const settings = { 'process.roles': 'broker', 'node.id': '0', ...tierProperties(url) }
  return openRemoteStorage(new BrokerConfig(new Map(Object.entries(settings))), createNodeWorld({ logLevel: 'OFF' }))
}

/** A second run would send every record again, and old values would replace newer ones in a compacted topic. */
async function checkTarget(admin: Admin, target: { topic: string; partition: number }, mayAppend: boolean) {
  const { topic, partition } = target
  const [{ partitions }] = (await admin.describeTopics([topic])).values()
  if (partition >= partitions.length) {
    throw new OdradekError(
      'RECOVERY_REFUSED',
      `${topic} has no partition ${partition}: increase its partition count to that of the original topic`
    )
  }

  const [{ offset }] = (await admin.listOffsets([{ topic, partition, spec: 'latest' }])).values()
  if (offset > 0 && !mayAppend) {
    throw new OdradekError('RECOVERY_REFUSED', `${topic}-${partition} has records: use a new topic, or add --append`)
  }
}

/** The records keep their timestamps, so a short retention would delete them right after they are salvaged. */
async function checkRetention(admin: Admin, topic: string, ageMs: number): Promise<void> {
  const [{ entries }] = (await admin.describeConfigs([{ type: 'TOPIC', name: topic }])).values()
  const retentionMs = readTopicDurationMs(entries.get('retention.ms')?.value, Infinity)
  const deletesByAge = entries.get('cleanup.policy')?.value?.includes('delete')
  const keepsTimestamps = entries.get('message.timestamp.type')?.value !== 'LogAppendTime'

  if (deletesByAge && keepsTimestamps && ageMs > retentionMs) {
    throw new OdradekError(
      'RECOVERY_REFUSED',
      `${topic} would delete the oldest records at once: they are ${ageMs} ms old, and its retention.ms is ${retentionMs}. ` +
        'Increase retention.ms, or skip those records with --from-offset'
    )
  }
}

/** Returns the number of records. Without a producer it only counts them. */
async function sendRecords(log: SalvagedLog, topic: string, producer: Producer | undefined): Promise<number> {
  const { partition } = log
  const window: ProducerRecord<Buffer, Buffer>[] = []
  const flush = () => Promise.all(window.splice(0).map((record) => producer?.send(topic, record)))
  let count = 0
  let bytes = 0

  for await (const { key, value, headers, timestamp } of log.records()) {
    window.push({ partition, key, value, headers, timestamp: timestamp < 0 ? undefined : timestamp })
    count++
    bytes += value?.length ?? 0
    if (window.length < WINDOW.records && bytes < WINDOW.bytes) continue

    await flush()
    bytes = 0
  }

  await flush()
  return count
}
