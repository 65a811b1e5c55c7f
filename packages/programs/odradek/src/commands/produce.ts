// odradek produce: sends records from standard input, one for each line, or as NDJSON.
import { counted, OdradekError } from '@odradek/base'
import { exitCodeOf, OpenRecords, withoutMark } from '@odradek/cli/tool'
import type { Header, Producer, ProducerOptions, SendCallback } from '@odradek/client'
import { createJsonReader, type InputRecord, printedForm } from '@odradek/operations/record-json'
import { csvLines, type NumberColumns, objectLines, objectReader } from '@odradek/operations/structured-input'
import { type Arguments, type CommandSpec, readArguments, usageError } from './support/arguments.ts'
import { withKafka } from './support/connect.ts'
import { inputLines } from './support/input-lines.ts'
import type { CommandIo } from './support/io.ts'
import { parseTime, warnTo } from './support/positions.ts'
import { unescaped } from './support/record-format.ts'
import { encodeOptions, recordEncoder } from './support/schema-codecs.ts'

const FORMS = ['lines', 'json', 'objects', 'csv'] as const

export const spec: CommandSpec = {
  usage: 'produce [TOPIC]',
  about:
    'Sends records from standard input. With -i json, it reads the output of `odradek consume -o json`, and TOPIC overrides the topic of each record.',
  exitCodes: {
    1: 'the arguments or the input are invalid, or a record could not be sent',
    129: 'stopped by SIGHUP',
    130: 'interrupted by SIGINT (Ctrl-C)',
    143: 'stopped by SIGTERM'
  },
  options: {
    input: {
      short: 'i',
      value: 'FORM',
      choices: FORMS,
      help: 'lines (default); json: records of consume -o json or kcat -J; objects: a JSON value per line, or indented JSON; csv: rows as JSON objects'
    },
    'key-field': { value: 'NAME', help: 'with -i objects or csv: the field or column to use as the key' },
    trim: { help: 'with -i csv: remove the spaces around each cell, except inside quotes' },
    'header-row': { value: 'N', help: 'with -i csv: the row with the names of the columns (default: detected)' },
    key: { short: 'k', value: 'KEY', help: 'key of every record' },
    'key-separator': {
      short: 'K',
      value: 'TEXT',
      help: 'the string that separates the key from the value in each line; \\t is a tab'
    },
    header: { short: 'H', value: 'KEY=VALUE', isMany: true, help: 'add this header to every record' },
    partition: { short: 'p', value: 'N', help: 'partition of every record (default: by key)' },
    compression: {
      short: 'z',
      value: 'CODEC',
      choices: ['none', 'gzip', 'snappy', 'lz4', 'zstd'],
      help: 'none, gzip, snappy, lz4 or zstd'
    },
    acks: { value: 'ACKS', choices: ['0', '1', 'all'], help: '0, 1 or all (default: all)' },
    tombstone: { help: 'send empty values as tombstones' },
    'keep-partition': { help: 'with -i json: use the partition in the line' },
    ...encodeOptions,
    'dry-run': { help: 'validate the input without sending it' }
  },
  most: 1
}

const PROGRESS_MS = 200
/** Lines of this length or more are not checked for being blank. */
const BLANK_MAX = 16
/** A longer line may exceed the default `max.request.size`. Its own producer lets the topic's limit decide. */
const LARGE_LINE_BYTES = 1_000_000
const ANY_SIZE = { 'max.request.size': 100 << 20, 'buffer.memory': 100 << 20 }

/** Parses one input line into a record. Line numbers start at 1. */
type Read = (line: Buffer, lineNumber: number) => InputRecord

export async function produce(argv: readonly string[], io: CommandIo): Promise<number> {
  const args = readArguments(spec, argv, io)
  if (args === undefined) return 0
  const form = args.choice('input', FORMS) ?? 'lines'
  const isJson = form === 'json'
  if (args.has('key-field') && (isJson || form === 'lines')) throw usageError('--key-field needs -i objects or -i csv')
  if (args.has('trim') && form !== 'csv') throw usageError('--trim needs -i csv')
  if (args.has('header-row') && form !== 'csv') throw usageError('--header-row needs -i csv')
  if (args.has('key-separator') && (form === 'objects' || form === 'csv'))
    throw usageError(`With -i ${form}, use --key-field to choose the key`)
  if (!isJson && args.rest[0] === undefined)
    throw usageError(
      `usage: odradek ${spec.usage}\nTOPIC is required, unless you use -i json and each line has a topic field`
    )
  const readPlain: Read = isJson
    ? createJsonReader(warnTo(io), parseTime)
    : form === 'lines'
      ? lineReader(args)
      : objectReader(args.text('key-field'), warnTo(io), { isTable: form === 'csv' })
  const encoder = await recordEncoder(args, io)
  const read: Read =
    encoder === undefined
      ? readPlain
      : (line, number) => encoder.encode(readPlain(line, number), number, isJson ? printedForm(line) : undefined)
  return await withKafka(args, io, async (kafka, settings) => {
    const { producerConfigDefinitions } = await import('@odradek/config')
    const known = Object.fromEntries(Object.entries(settings).filter(([name]) => producerConfigDefinitions.has(name)))
    const options: ProducerOptions = {
      'linger.ms': 5,
      'max.block.ms': 15_000,
      ...known,
      ...(args.has('compression')
        ? { 'compression.type': args.choice('compression', ['none', 'gzip', 'snappy', 'lz4', 'zstd']) }
        : {}),
      ...(args.has('acks') ? { acks: args.choice<'0' | '1' | 'all'>('acks', ['0', '1', 'all']) } : {})
    }
    const internal = await import('@odradek/client/internal')
    const producer = kafka.producer(options)
    producer[internal.SHARING].growsBatches = true
    let large: Producer | undefined
    const openLarge = () => (large ??= kafka.producer({ ...ANY_SIZE, ...options }))
    return await sendAll(args, io, { producer, openLarge }, read, encoder?.numbers)
  })
}

/** A line is either a value, or a key and a value with a separator between them. */
function lineReader(args: Arguments): Read {
  const separator = args.text('key-separator')
  if (separator === '') throw usageError('--key-separator must not be empty')
  const valueIn = (bytes: Buffer): Buffer | null => (bytes.length === 0 && args.has('tombstone') ? null : bytes)
  if (separator === undefined) return (line) => ({ value: valueIn(line) })

  // A separator such as `\t` matches its literal characters if the line contains them, and otherwise a tab.
  const separators = [Buffer.from(separator), unescaped(separator)]
  return (line, lineNumber) => {
    for (const bytes of separators) {
      const at = line.indexOf(bytes)
      if (at >= 0) return { key: line.subarray(0, at), value: valueIn(line.subarray(at + bytes.length)) }
    }
    throw usageError(`Line ${lineNumber} has no ${JSON.stringify(separator)} between key and value`)
  }
}

async function sendAll(
  args: Arguments,
  io: CommandIo,
  { producer, openLarge }: { readonly producer: Producer; readonly openLarge: () => Producer },
  read: Read,
  numbers?: NumberColumns
): Promise<number> {
  const send = sender(args)
  const isDry = args.has('dry-run')
  const isJson = (args.text('input') ?? 'lines') !== 'lines'
  const isBlank = createBlankTest(args, isJson)
  const open = new OpenRecords()
  const counts = { read: 0, sent: 0, failed: 0 }
  let failure: Error | undefined
  const settled = (error: Error | null): void => {
    if (error === null) counts.sent++
    else counts.failed++
    failure ??= error ?? undefined
  }
  let lineNumber = 0
  let shownAt = 0
  const sendLine = (line: Buffer, through: Producer): void => {
    lineNumber++
    if (isBlank(line)) return
    const record = read(line, lineNumber)
    const topic = args.rest[0] ?? record.topic
    if (topic === undefined)
      throw usageError(`Line ${lineNumber} has no topic: add a topic field, or pass TOPIC on the command line`)
    counts.read++
    if (!isDry) send(through, topic, record, open.add(settled))
  }
  // Only one of the two producers has records at a time, which keeps their order.
  const sendLargeLine = async (line: Buffer): Promise<void> => {
    await producer.flush({ signal: io.signal })
    if (failure !== undefined) return
    const large = openLarge()
    sendLine(line, large)
    await large.flush({ signal: io.signal }).catch(() => large.close())
  }
  try {
    const input = withoutMark(io.input, isJson ? undefined : warnTo(io))
    const form = args.text('input')
    const options = { trims: args.has('trim'), headerRow: args.number('header-row', 1), warn: warnTo(io) }
    const source = form === 'csv' ? csvLines(input, numbers, options) : inputLines(input, { isJson })
    for await (const lines of form === 'objects' ? objectLines(source) : source) {
      for (const line of lines) {
        if (failure !== undefined) break
        if (line.length > LARGE_LINE_BYTES && !isDry) await sendLargeLine(line)
        else sendLine(line, producer)
        const paused = open.pause(producer, io.signal)
        if (paused !== undefined) await paused
      }
      if (failure !== undefined) break
      if (!io.isErrorTerminal || io.isInputTerminal || Date.now() - shownAt < PROGRESS_MS) continue
      shownAt = Date.now()
      io.err(`\r${counted(counts.read, 'record')}`, { isStyled: true })
    }
  } catch (error) {
    // Records that were read before an interrupt or an invalid line are still sent.
    if (!io.signal.aborted && !(error instanceof OdradekError)) throw error
    if (!io.signal.aborted) failure ??= error as Error
  }
  // After an interrupt, pending records get the shutdown timeout instead of delivery.timeout.ms.
  await producer.flush({ signal: io.signal }).catch(() => producer.close())
  if (shownAt > 0) io.err('\r', { isStyled: true })
  if (failure !== undefined) {
    io.err(
      `${failure.message}\n${counted(counts.sent, 'record')} sent${counts.failed > 0 ? `, ${counts.failed} failed` : ''}\n`
    )
    return 1
  }
  if (io.isErrorTerminal || isDry)
    io.err(isDry ? `${counted(counts.read, 'record')} would be sent\n` : `${counted(counts.sent, 'record')} sent\n`)
  return io.signal.aborted ? exitCodeOf(io.signal) : 0
}

function createBlankTest(args: Arguments, isJson: boolean): (line: Buffer) => boolean {
  const separator = args.text('key-separator')
  return (line) =>
    line.length < BLANK_MAX &&
    (isJson ||
      (args.has('encode') && !args.has('tombstone')) ||
      (separator !== undefined && !line.includes(separator))) &&
    line.toString().trim() === ''
}

/** Sends records with the options that apply to all of them. */
function sender(
  args: Arguments
): (producer: Producer, topic: string, record: InputRecord, settled: SendCallback) => void {
  const commonKey = args.text('key') ?? null
  const commonPartition = args.number('partition')
  const common = args.entries('header').map(([key, value]) => ({ key, value }))
  const keepsPartition = args.has('keep-partition')
  return (producer, topic, record, settled) => {
    const { timestamp } = record
    const headers =
      common.length === 0 ? record.headers : [...((record.headers as Header[] | undefined) ?? []), ...common]
    const partition = commonPartition ?? (keepsPartition ? record.partition : undefined)
    producer.send(
      topic,
      { key: raw(record.key ?? commonKey), value: raw(record.value), headers, timestamp, partition },
      settled
    )
  }
}

const raw = (bytes: Uint8Array | string | null): Buffer | string | null =>
  bytes === null || typeof bytes === 'string' || Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes)
