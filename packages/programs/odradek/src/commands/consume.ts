// odradek consume: prints records in a given format, as JSON, or as lines of values.
import { topicPartitionKey } from '@odradek/base'
import { rewindTo } from '@odradek/cli/rewind'
import { escapeControls } from '@odradek/cli/tool'
import type { Consumer, ConsumerRecord, TopicPartition } from '@odradek/client'
import { toJson } from '@odradek/operations/record-json'
import { type Arguments, type CommandSpec, readArguments, usageError } from './support/arguments.ts'
import { withKafka } from './support/connect.ts'
import type { CommandIo } from './support/io.ts'
import { chosenForm, type Form } from './support/json-forms.ts'
import { noSuchTopic } from './support/missing-topic.ts'
import { OutputBuffer } from './support/output-buffer.ts'
import { normalizePosition, parseTime, rejectTimestampAsOffset, warnTo, wholeNumber } from './support/positions.ts'
import { type Format, formatHelp, parseFormat } from './support/record-format.ts'
import { decodeOptions, type RecordDecoder, recordDecoder } from './support/schema-codecs.ts'

export const spec: CommandSpec = {
  usage: 'consume TOPIC...',
  about: `Prints records until it is stopped.\n\nFormat: ${formatHelp}`,
  exitCodes: { 1: 'the command failed, its arguments are invalid, or --decode could not decode a record' },
  options: {
    output: {
      short: 'o',
      value: 'FORM',
      choices: ['json', 'value'],
      help: 'json (one record per line) or value (default: value; json when piped)'
    },
    format: { short: 'f', value: 'TEXT', help: "the format string for each record, such as '%t %p %o %k %v\\n'" },
    group: { short: 'g', value: 'ID', help: 'join this consumer group and commit offsets (default: no group)' },
    offset: {
      value: 'WHERE',
      choices: ['start', 'end'],
      help: 'start, end, N, -N (the last N), or @TIME in ms or ISO 8601 (default: end; start for a new --group)'
    },
    'from-beginning': { help: 'the same as --offset start' },
    partition: { short: 'p', value: 'N', isMany: true, help: 'read only this partition' },
    num: { short: 'n', value: 'COUNT', help: 'stop after this many records' },
    'exit-at-end': { short: 'e', help: 'stop at the current end of the partitions' },
    ...decodeOptions,
    committed: { help: 'skip records of open and aborted transactions (the default, unless isolation.level is set)' }
  },
  least: 1,
  most: 100
}

/** The end offsets at the time the command started. A partition is removed once it has been read to that offset. */
type Ends = Map<string, { readonly one: TopicPartition; readonly end: number }>

const POLL_MS = 500
const CHUNK_BYTES = 64 * 1024
/** A group member keeps the default, because a slow reader of its output must not exceed max.poll.interval.ms. */
const WITHOUT_GROUP = { 'max.poll.records': 10_000 }

export async function consume(argv: readonly string[], io: CommandIo): Promise<number> {
  const args = readArguments(spec, argv, io)
  if (args === undefined) return 0
  const { format, jsonForm } = chooseFormat(args, io)
  const group = args.text('group')
  const offset = normalizePosition(args.text('offset') ?? '') || undefined
  if (group !== undefined && (args.has('partition') || args.has('exit-at-end')))
    throw usageError(
      '--group gets its partitions from the coordinator: --partition and --exit-at-end cannot be combined with it'
    )
  if (args.has('from-beginning') && !['start', undefined].includes(offset))
    throw usageError('--from-beginning and --offset cannot be combined')
  if (group !== undefined && !['start', 'end', undefined].includes(offset))
    throw usageError(
      '--group continues at its committed offsets: only --offset start and end can be combined with it. Use odradek group reset to move it.'
    )
  const decoder = await recordDecoder(args, io, jsonForm)
  return await withKafka(args, io, async (kafka, settings) => {
    const { consumerConfigDefinitions } = await import('@odradek/config')
    const known = Object.fromEntries(Object.entries(settings).filter(([name]) => consumerConfigDefinitions.has(name)))
    const isFromStart = args.has('from-beginning') || offset === 'start'
    const consumer = kafka.consumer({
      ...(group === undefined ? WITHOUT_GROUP : {}),
      ...known,
      ...(isFromStart || offset === 'end' ? { 'auto.offset.reset': isFromStart ? 'earliest' : 'latest' } : {}),
      ...(args.has('committed') ? { 'isolation.level': 'read_committed' } : {}),
      ...(group === undefined ? { 'enable.auto.commit': false } : { 'group.id': group })
    })
    let ends: Ends | undefined
    if (group === undefined) {
      ends = await assign(args, io, consumer)
    } else {
      await warnOfMissingTopics(args, io, consumer)
      consumer.subscribe(args.rest)
    }
    rewindTo(consumer, await printAll(args, io, consumer, { format, decoder }, ends))
    await consumer.close()
    return decoder?.hasFailed ? 1 : 0
  })
}

/** `-o json` is read by programs, so it defaults to the raw JSON form. */
function chooseFormat(args: Arguments, io: CommandIo): { format: Format; jsonForm: Form } {
  const text = args.text('format')
  const form = args.choice('output', ['json', 'value'])
  if (text !== undefined && form !== undefined) throw usageError('--format and --output cannot be combined')
  const isJson = text === undefined && (form ?? (io.isOutputTerminal ? 'value' : 'json')) === 'json'
  const jsonForm = (args.has('decode') ? chosenForm(args, io) : undefined) ?? (isJson ? 'raw' : 'logical')
  if (!isJson) return { format: parseFormat(text ?? '%v\\n', { isTerminal: io.isOutputTerminal }), jsonForm }
  const mark = jsonForm === 'logical' ? jsonForm : undefined
  const shown = (json: string): string => (io.isOutputTerminal ? escapeControls(json) : json)
  return { format: (record, output) => output.add(`${shown(toJson(record, mark))}\n`), jsonForm }
}

/** A group member waits for missing topics, because they may be created later. */
async function warnOfMissingTopics(args: Arguments, io: CommandIo, consumer: Consumer): Promise<void> {
  for (const name of args.rest) {
    const partitions = await consumer.partitionsFor(name)
    if (partitions.length === 0) io.err(`There is no topic ${name} yet; waiting for it.\n`)
  }
}

/** Assigns the partitions. Returns their end offsets if the command stops there. */
async function assign(args: Arguments, io: CommandIo, consumer: Consumer): Promise<Ends | undefined> {
  const asked = args.texts('partition').map(wholeNumber)
  if (asked.some(Number.isNaN)) throw usageError('--partition must be a whole number of at least 0')
  const found = args.rest.map(async (name) => {
    const all = await consumer.partitionsFor(name)
    if (all.length === 0) throw usageError(noSuchTopic(name, [...(await consumer.listTopics()).keys()]))
    const missing = asked.filter((wanted) => !all.some(({ partition }) => partition === wanted))
    if (missing.length > 0)
      throw usageError(`${name} has ${all.length} partition(s), and no partition ${missing.join(', ')}`)
    return asked.length === 0 ? all : all.filter(({ partition }) => asked.includes(partition))
  })
  const partitions = (await Promise.all(found)).flat()
  consumer.assign(partitions)
  const where = args.has('from-beginning') ? 'start' : normalizePosition(args.text('offset') ?? 'end')
  const ends = await consumer.endOffsets(partitions)
  const place = where.startsWith('@') ? { timestamp: parseTime(where.slice(1), '--offset @TIME', warnTo(io)) } : where
  await seek(consumer, partitions, place, { ends, io })
  if (!args.has('exit-at-end')) return undefined
  // Skip partitions that are already at their end.
  const starts = await Promise.all(partitions.map((one) => consumer.position(one)))
  return new Map(
    partitions.flatMap((one, index) => {
      const end = ends.get(topicPartitionKey(one)) ?? 0
      return starts[index] < end ? [[topicPartitionKey(one), { one, end }] as const] : []
    })
  )
}

async function seek(
  consumer: Consumer,
  partitions: readonly TopicPartition[],
  where: string | { readonly timestamp: number },
  { ends, io }: { readonly ends: ReadonlyMap<string, number>; readonly io: CommandIo }
): Promise<void> {
  if (where === 'start') return consumer.seekToBeginning(partitions)
  if (where === 'end') return consumer.seekToEnd(partitions)
  if (typeof where !== 'string') {
    const found = await consumer.offsetsForTimes(partitions.map((one) => ({ ...one, ...where })))
    for (const one of partitions)
      consumer.seek(one, found.get(topicPartitionKey(one))?.offset ?? ends.get(topicPartitionKey(one)) ?? 0)
    return
  }
  const count = where.startsWith('-') ? -wholeNumber(where.slice(1)) : wholeNumber(where)
  if (Number.isNaN(count)) throw usageError(`--offset must be start, end, a number or @TIME, not ${where}`)
  rejectTimestampAsOffset(count, ends.values(), '--offset')
  const starts = await consumer.beginningOffsets(partitions)
  for (const one of partitions) {
    const start = starts.get(topicPartitionKey(one)) ?? 0
    const end = ends.get(topicPartitionKey(one)) ?? 0
    const isFromEnd = where.startsWith('-')
    // From an offset that retention has deleted, the consumer would jump to the end and skip the remaining records.
    const offset = Math.min(end, Math.max(start, isFromEnd ? end + count : count))
    if (!isFromEnd && offset !== count)
      io.err(`${topicPartitionKey(one)} has no offset ${count}: ${offset} is the nearest\n`)
    consumer.seek(one, offset)
  }
}

/** Returns the records that could not be written, because the output was closed. */
async function printAll(
  args: Arguments,
  io: CommandIo,
  consumer: Consumer,
  { format, decoder }: { readonly format: Format; readonly decoder: RecordDecoder | undefined },
  ends: Ends | undefined
): Promise<ConsumerRecord[]> {
  const limit = args.number('num', 1) ?? Number.POSITIVE_INFINITY
  const output = new OutputBuffer()
  const isBeforeEnd = createEndTest(ends)
  let count = 0
  while (count < limit && !io.signal.aborted && (ends === undefined || ends.size > 0)) {
    const unwritten: ConsumerRecord[] = []
    for (const record of await consumer.poll({ timeoutMs: POLL_MS, signal: io.signal }).catch(whenInterrupted(io))) {
      if (count >= limit) break
      if (!isBeforeEnd(record)) continue
      format(decoder === undefined ? record : await decoder.decode(record), output)
      unwritten.push(record)
      count++
      if (output.length < CHUNK_BYTES) continue
      io.out(output.take(), { isStyled: true })
      if (!(await io.drained())) return unwritten
      unwritten.length = 0
    }
    if (output.length > 0) io.out(output.take(), { isStyled: true })
    if (!(await io.drained())) return unwritten
    // Compare positions, because transaction markers and aborted records also advance the position.
    for (const [key, { one, end }] of ends ?? []) {
      if ((await consumer.position(one)) >= end) ends?.delete(key)
    }
  }
  return []
}

/** Records arrive in runs of one partition, whose end is looked up once. */
function createEndTest(ends: Ends | undefined): (record: ConsumerRecord<unknown, unknown>) => boolean {
  if (ends === undefined) return () => true

  let run = { topic: '', partition: -1, end: 0 }
  return ({ topic, partition, offset }) => {
    if (partition !== run.partition || topic !== run.topic)
      run = { topic, partition, end: ends.get(topicPartitionKey({ topic, partition }))?.end ?? 0 }
    return offset < run.end
  }
}

const whenInterrupted =
  (io: CommandIo) =>
  (error: unknown): never[] => {
    if (io.signal.aborted) return []
    throw error
  }
