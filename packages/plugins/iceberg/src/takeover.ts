// Continues after Apache's sink. Its tasks commit the group's offsets when they announce their files on the control
// topic, and its coordinator adds the files to the tables later. Files that a stop has caught between the two are
// committed here, with the control topic as one more source in the table's offsets, so that only one task adopts them.

import { topicPartitionKey } from '@odradek/base'
import type { Consumer, ConsumerRecord, KafkaError } from '@odradek/client'
import { readRanges } from '@odradek/client/internal'
import { AvroInput } from '@odradek/schema-registry/avro-model'
import { type Range, type Source, TableOffsets } from './offsets.ts'
import { loadTable, type SinkEnvironment } from './sink-environment.ts'
import { AvroSchemas, readAvro } from './table/avro-file.ts'
import { avroName } from './table/manifest-schemas.ts'
import { createFileDecoder, listFiles, type TableFile } from './table/manifests.ts'
import { ancestry, branchHead, findSpec } from './table/metadata.ts'
import { commitSnapshot } from './table/snapshots.ts'
import { ConflictError, type Table } from './table/table.ts'

const MAGIC = 0xc201
/** Longer than a transaction of a killed task stays open by default. */
const STALL_MS_MAX = 90_000

/** DataWritten has files, and CommitToTable has a snapshot. */
interface Payload {
  readonly commit_id: Buffer
  readonly table_reference?: {
    readonly namespace: string[]
    readonly name: string
    readonly table_uuid?: Buffer | null
  }
  readonly data_files?: readonly TableFile[] | null
  readonly delete_files?: readonly TableFile[] | null
  readonly snapshot_id?: unknown
  /** Null after a commit that did not wait for all tasks. */
  readonly valid_through_ts?: unknown
}

interface Announcement extends Source {
  readonly offset: number
  readonly payload: Payload
}

const groupId = ({ settings }: SinkEnvironment): string =>
  settings['iceberg.connect.group-id'] ?? `connect-${settings.connector}`
const summaryName = (environment: SinkEnvironment): string =>
  `kafka.connect.offsets.${environment.settings['iceberg.control.topic']}.${groupId(environment)}`

export async function adoptAnnouncedFiles(environment: SinkEnvironment): Promise<void> {
  const byTable = new Map<string, Announcement[]>()
  const committedTo = new Set<string>()
  const schemas = new AvroSchemas()
  for await (const { rawValue, topic, topicId, partition, offset } of readControlTopic(environment)) {
    const payload = decodeEvent(rawValue, groupId(environment), schemas)
    if (payload?.table_reference === undefined) continue
    const name = [...payload.table_reference.namespace, payload.table_reference.name].join('.')
    const earlier = byTable.getOrInsert(name, [])
    if ('snapshot_id' in payload) committedTo.add(name)
    else earlier.push({ topic, topicId, partition, offset, payload })
    if (payload.valid_through_ts)
      byTable.set(
        name,
        earlier.filter((each) => !each.payload.commit_id.equals(payload.commit_id))
      )
  }
  for (const [name, announcements] of byTable) {
    const table = announcements.length === 0 ? undefined : await loadTable(environment, name)
    if (table !== undefined) await adopt(environment, table, announcements, { wasCommittedTo: committedTo.has(name) })
  }
}

/** Reads from the end of the coordinator's last commit. */
async function* readControlTopic(environment: SinkEnvironment): AsyncGenerator<ConsumerRecord> {
  const { settings, context } = environment
  const { signal } = context
  const { 'iceberg.control.topic': topic } = settings
  const client = { 'group.id': `${groupId(environment)}-coord` }
  await using uncommitted = context.createConsumer?.({ ...client, 'isolation.level': 'read_uncommitted' })
  if (uncommitted === undefined) return
  const found = await findControlPartitions(environment, uncommitted).catch((error) => {
    if (error.code !== 'TOPIC_AUTHORIZATION_FAILED') throw error
  })
  if (!found?.length) return await checkUnreadTopic(environment, { isDenied: found === undefined })
  const partitions = found.map(({ partition }) => ({ topic, partition }))
  const ends = await uncommitted.endOffsets(partitions, { signal })
  await using consumer = context.createConsumer?.({ ...client, 'isolation.level': 'read_committed' }) ?? uncommitted
  for (const partition of partitions) {
    const range = { ...partition, end: ends.get(topicPartitionKey(partition)) ?? 0 }
    const options = { signal, timeoutMs: STALL_MS_MAX, includesLater: true }
    for await (const records of readRanges(consumer, [range], options)) yield* records
  }
}

/**
 * A lagging broker may not know the topic. Most clusters have no control topic, so only a trace of Apache's sink
 * justifies waiting for it.
 */
async function findControlPartitions(
  environment: SinkEnvironment,
  consumer: Consumer
): Promise<readonly { readonly partition: number }[]> {
  const { signal } = environment.context
  const { 'iceberg.control.topic': topic } = environment.settings
  const found = await consumer.partitionsFor(topic, { signal })
  if (found.length > 0) return found

  const first = { topic, partition: 0 }
  try {
    const wasUsed =
      (await listTablesOfApache(environment)).length > 0 ||
      (await consumer.committed([first], { signal })).get(topicPartitionKey(first)) !== undefined
    if (!wasUsed) return []
    // Unlike partitionsFor, an offset lookup retries an unknown topic for a few seconds.
    await consumer.endOffsets([first], { signal })
  } catch (error) {
    const { code } = error as KafkaError
    if (code === 'GROUP_AUTHORIZATION_FAILED' || code === 'UNKNOWN_TOPIC_OR_PARTITION') return []
    throw error
  }
  return await consumer.partitionsFor(topic, { signal })
}

/** The configured tables whose latest snapshot has the offsets of Apache's sink. */
async function listTablesOfApache(environment: SinkEnvironment): Promise<string[]> {
  const { routes, forTable } = environment.settings
  const names: string[] = []
  for (const { name } of routes) {
    const table = await loadTable(environment, name)
    if (table && branchHead(table.metadata, forTable(name).branch)?.summary?.[summaryName(environment)])
      names.push(name)
  }
  return names
}

async function checkUnreadTopic(environment: SinkEnvironment, { isDenied }: { isDenied: boolean }): Promise<void> {
  const { routes, 'iceberg.control.topic': topic } = environment.settings
  const risk = `files that Apache's sink has announced in ${topic} but not committed cannot be adopted`
  if (isDenied && routes.length === 0) environment.context.log(`${topic} may not be read, so ${risk}`, 'WARN')
  for (const name of await listTablesOfApache(environment)) {
    if (isDenied)
      throw new Error(`${risk}: let the task's consumer read that topic, and the group ${groupId(environment)}-coord`)
    environment.context.log(`there is no topic ${topic}, so for ${name} ${risk}`, 'WARN')
  }
}

/** An event has two magic bytes, its Avro schema after a length of two bytes, and its data. */
function decodeEvent(bytes: Buffer | null, group: string, schemas: AvroSchemas): Payload | undefined {
  if (bytes === null || !bytes.includes(group)) return undefined
  if (bytes.readUInt16BE() !== MAGIC) throw new Error(`the control topic has an event of ${group} in an unknown format`)
  const end = 4 + bytes.readUInt16BE(2)
  const event = readAvro(schemas.parse(bytes.toString('utf8', 4, end)), new AvroInput(bytes.subarray(end)))
  const { group_id: owner, payload } = event as { group_id?: string; payload: Payload }
  if (owner === undefined)
    throw new Error(
      `the control topic has events of a sink before Apache's: let it finish a commit, then set iceberg.control.topic to an unused name`
    )
  return owner === group ? payload : undefined
}

async function adopt(
  environment: SinkEnvironment,
  table: Table,
  all: readonly Announcement[],
  { wasCommittedTo }: { wasCommittedTo: boolean }
): Promise<void> {
  const { branch } = environment.settings.forTable(table.name)
  const offsets = new TableOffsets(table, environment.settings)
  const name = summaryName(environment)
  const findSummary = () => ancestry(table.metadata, branch).find(({ summary }) => summary?.[name])?.summary?.[name]
  const summary = findSummary()
  const committed: Record<number, number> = JSON.parse(summary ?? '{}')
  const uuid = table.metadata['table-uuid'].replaceAll('-', '')
  const unseen = all.filter(
    (each) =>
      each.offset >= offsets.next(each) && (each.payload.table_reference?.table_uuid?.toString('hex') ?? uuid) === uuid
  )
  if (unseen.length === 0) return
  const known = new Set((await listFiles(table, branchHead(table.metadata, branch))).map((file) => file.file_path))
  const added = unseen
    .filter(({ partition, offset }) => offset >= (committed[partition] ?? 0))
    .flatMap(({ payload }) => [...(payload.data_files ?? []), ...(payload.delete_files ?? [])])
    .filter((file) => file.record_count > 0 && !known.has(file.file_path) && known.add(file.file_path))
    .map((file) => createFileDecoder(table.metadata, findSpecId(table, file))(file))
  if (added.length > 0 && summary === undefined && wasCommittedTo)
    throw new Error(
      `Apache's sink has announced ${added[0].file_path}, and the snapshots that show whether ${table.name} has its rows have expired: check that, then set iceberg.control.topic to an unused name`
    )
  // Orphan file cleanup may have removed a file, and a missing file would break every query.
  for (const { file_path: path } of added) {
    if ((await table.files.list(path)).length === 0) {
      throw new Error(
        `Apache's sink has announced ${path}, which is gone with its rows; to continue without them, set iceberg.control.topic to an unused name`
      )
    }
  }
  const ranges = new Map<Source, Range>()
  for (const last of new Map(unseen.map((each) => [each.partition, each])).values()) {
    ranges.set(last, { stored: offsets.next(last), next: last.offset + 1 })
    committed[last.partition] = Math.max(committed[last.partition] ?? 0, last.offset + 1)
  }
  const check = () => {
    if (findSummary() !== summary)
      throw new ConflictError(`another writer has committed announced files to ${table.name}`)
    return offsets.advance(ranges)
  }
  await commitSnapshot(table, { branch, added, summary: { [name]: JSON.stringify(committed) }, check })
  environment.context.log(`${table.name} has adopted ${added.length} files that Apache's sink had left uncommitted`)
}

/** An announcement has the names of the partition's fields, but not the id of its spec. */
function findSpecId({ metadata, name }: Table, file: TableFile): number {
  const names = Object.keys(file.partition ?? {}).join()
  const specs = [findSpec(metadata), ...metadata['partition-specs']]
  const spec = specs.find(({ fields }) => fields.map((field) => avroName(field.name)).join() === names)
  if (spec === undefined) throw new Error(`${file.file_path} of Apache's sink fits no partition spec of ${name}`)
  return spec['spec-id']
}
