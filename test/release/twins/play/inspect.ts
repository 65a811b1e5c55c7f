// Measures what a user or an operator would notice.
import type { ConsumerRecord, TopicPartition } from '@odradek/client'
import { parseId } from './ledger.ts'
import { isRightLookup } from './lookups.ts'
import type { Stage } from './stage.ts'

const CALL = { timeoutMs: 5000 }
/** The first record of a recreated topic comes within 10 s, and Streams may commit it 30 s later. */
const FIRST_COMMIT_MS_MAX = 40_000

async function listCommitted({ admin, groupId, ledger }: Stage) {
  const [{ offsets }] = (await admin.listConsumerGroupOffsets([groupId], CALL)).values()
  for (const each of offsets.values()) {
    if (each === null) continue
    const known = ledger.lastOffsets.get(each.topic) ?? []
    known[each.partition] = each.offset
    ledger.lastOffsets.set(each.topic, known)
  }
  return (key: string) => offsets.get(key)?.offset ?? -1
}

async function listLogStarts({ scenario, admin, traffic }: Stage) {
  const partitions = Object.keys(scenario.topics).flatMap((topic) => traffic.listPartitions(topic))
  const starts = await admin.listOffsets(
    partitions.map((each) => ({ ...each, spec: 'earliest' as const })),
    CALL
  )
  return (key: string) => starts.get(key)?.offset ?? 0
}

/** Counts the stored records that a restart would skip at this moment, even if the running program still gets them. */
export async function inspectCommits(stage: Stage): Promise<void> {
  const findCommitted = await listCommitted(stage)
  const skipsHistory = stage.scenario.program.settings?.autoOffsetReset === 'latest'
  const skipped = stage.ledger.listUnhandled().flatMap(([id, { topic, position }]) => {
    if (skipsHistory && id.includes('/backlog/')) return []
    const key = `${topic}-${position?.partition}`
    return position !== undefined && position.offset < findCommitted(key) ? { key, offset: position.offset } : []
  })
  if (skipped.length === 0) return

  const findStart = await listLogStarts(stage)
  const stored = skipped.filter(({ key, offset }) => offset >= findStart(key))
  stage.recorder.raise('missing records below a committed offset', stored.length)
}

/** Counts the partitions that have lost their committed offset. The longer one is absent, the more often it counts. */
export async function inspectExpiry(stage: Stage): Promise<void> {
  const { cluster, members, traffic, ledger, recorder } = stage
  // The phase of the commit timer differs between releases, and is the same under every schedule.
  const awaitsFirstCommit = (topic: string) =>
    members.program.kind === 'streams' &&
    cluster.awakeMs < (ledger.recreatedAtMs.get(topic) ?? Number.NEGATIVE_INFINITY) + FIRST_COMMIT_MS_MAX
  const findCommitted = await listCommitted(stage)
  for (const { topic, partition } of [...(members.program.reads ?? 'a')].flatMap((name) =>
    traffic.listPartitions(name)
  )) {
    const key = `${topic}-${partition}`
    if (findCommitted(key) >= 0) ledger.committedPartitions.add(key)
    else if (ledger.committedPartitions.has(key) && !awaitsFirstCommit(topic)) recorder.add('missing committed offsets')
  }
}

export async function inspectOffsets(stage: Stage): Promise<void> {
  const { scenario, admin, traffic, recorder } = stage
  const findOffset = await listCommitted(stage)
  for (const topic of Object.keys(scenario.topics)) {
    const list = (spec: 'earliest' | 'latest') =>
      admin.listOffsets(traffic.listPartitions(topic).map((each) => ({ ...each, spec })))
    for (const [key, { offset }] of await list('latest')) {
      if (findOffset(key) < 0) recorder.add(`offsets absent in ${topic}`)
      else recorder.add(`lag in ${topic}`, Math.abs(offset - findOffset(key)))
    }
    for (const { offset } of (await list('earliest')).values()) recorder.add(`result: log start of ${topic}`, offset)
  }
}

export function inspectDeliveries({ ledger, recorder }: Stage): void {
  const unhandled = ledger.listUnhandled().map(([id]) => id)
  recorder.trace?.(`never handled: ${unhandled.filter((id) => !id.includes('/backlog/')).join(' ') || 'none'}`)
  // A program that starts at the end of a topic never gets its history.
  for (const [id, { topic }] of ledger.listUnhandled())
    recorder.add(`missing ${id.includes('/backlog/') ? 'history' : 'records'} of ${topic}`)
  for (const count of ledger.handledCounts.values()) recorder.add('repeated records', count - 1)
  for (const id of ledger.withdrawn)
    if (ledger.handledCounts.has(id)) recorder.add('wrong deliveries of withdrawn records')
  for (const id of ledger.aborted) if (ledger.handledCounts.has(id)) recorder.add('wrong deliveries of aborted records')
}

/** Counts the records from before the program's first start that the commands in its warnings would replay. */
export function inspectAdvice({ ledger, recorder }: Stage): void {
  const history = [...ledger.sent].filter(([id]) => id.includes('/backlog/')).map(([, record]) => record)
  for (const [, key, offset] of recorder.warnings.join('\n').matchAll(/group reset \S+ -t (\S+) --to (\d+)/g)) {
    const replayed = history.filter(
      ({ topic, position }) => position && `${topic}:${position.partition}` === key && position.offset >= Number(offset)
    )
    recorder.raise('wrong advice to replay history', replayed.length)
  }
}

async function readAll({ kafka }: Stage, partitions: readonly TopicPartition[]): Promise<ConsumerRecord[]> {
  const reader = kafka.consumer({ autoOffsetReset: 'earliest', isolationLevel: 'read_committed' })
  reader.assign(partitions)
  const records: ConsumerRecord[] = []
  for (let count = -1; count < records.length; ) {
    count = records.length
    records.push(...(await reader.poll({ timeoutMs: 1000 })).toArray())
  }
  return records
}

/** Compares the confirmed records with those that a new reader gets. */
export async function inspectInputs(stage: Stage): Promise<void> {
  const { scenario, traffic, ledger, recorder } = stage
  const partitions = Object.keys(scenario.topics).flatMap((topic) => traffic.listPartitions(topic))
  const stored = new Set(
    (await readAll(stage, partitions)).map(({ topic, partition, offset }) => `${topic}-${partition}@${offset}`)
  )
  const findStart = await listLogStarts(stage)

  for (const { topic, position, isSuperseded } of ledger.sent.values()) {
    if (position === undefined) continue
    const key = `${topic}-${position.partition}`
    const isStored = stored.has(`${key}@${position.offset}`)
    const hasDeadline = scenario.topics[topic].configs?.['max.compaction.lag.ms'] !== undefined
    if (isSuperseded && isStored && hasDeadline) recorder.add(`retained old values of ${topic}`)
    if (!isSuperseded && !isStored && position.offset >= findStart(key))
      recorder.add(`missing from the log of ${topic}`)
  }
}

/** A record in `out` is a copy of an input, unless its key is `result NAME KEY`. */
export async function inspectOutputs(stage: Stage): Promise<void> {
  const { ledger, recorder, scenario } = stage
  const partitions = ['out', 'dead'].map((topic) => ({ topic, partition: 0 }))
  const [copies, deadLetters, results] = [new Map<string, string>(), new Set<string>(), new Map<string, number>()]

  for (const { topic, key, value } of await readAll(stage, partitions)) {
    if (value === null) continue
    if (topic === 'dead') deadLetters.add(parseId(value))
    else if (String(key).startsWith('result ')) results.set(String(key), Number(String(value)))
    else if (copies.has(parseId(value))) recorder.add('repeated outputs')
    else copies.set(parseId(value), String(key))
  }

  recorder.add('observed outputs', copies.size)
  recorder.add('result: dead letters', deadLetters.size)
  for (const [key, value] of results) recorder.add(`result: ${key.split(' ')[1]}`, value)
  for (const [id, key] of scenario.program.kind === 'streams' && scenario.program.joins ? copies : []) {
    const lookup = { atMs: ledger.handledAtMs.get(id) ?? 0, isPresent: results.has(`result joins ${id}`) }
    if (isRightLookup(ledger.rowChanges.get(key) ?? [], lookup)) recorder.add('observed right lookups')
  }
  if (copies.size === 0) return
  for (const [id, { topic }] of ledger.sent) {
    const isCopied = scenario.program.kind !== 'streams' || topic === 'a'
    if (isCopied && ledger.handledCounts.has(id) && !copies.has(id)) recorder.add('missing outputs')
  }
}
