// kafka-console-producer: sends lines of standard input as records. Flags, output and exit codes are those of Kafka's
// tool.
import type { Producer, ProducerRecord } from '@odradek/client'
import { createLineReader } from '../console/line-reader.ts'
import { readLines } from '../console/lines.ts'
import { findSchemaType } from '../console/schema-classes.ts'
import { keyValues, makeProducer, readSettings, type Settings } from '../tool/clients.ts'
import { type Options, type RenamingWords, UsageError } from '../tool/options.ts'
import { runOptionsTool } from '../tool/options-tool.ts'
import { PacedSender } from '../tool/paced-sender.ts'
import {
  exitCodeOf,
  javaError,
  logError,
  logWarning,
  processIo,
  ToolError,
  type ToolIo,
  withoutMark
} from '../tool/tool.ts'
import { consoleProducerOptions } from './kafka-console-producer-options.ts'

const CALLBACK_LOGGER = 'org.apache.kafka.clients.producer.internals.ErrorLoggingCallback'
const LINE_READER = 'org.apache.kafka.tools.LineMessageReader'

type LineRecord = ProducerRecord<string | Buffer, string | Buffer>
type LineReader = (line: string, lineNumber: number) => LineRecord

const words: RenamingWords = { warning: 'Warning:', both: (old, current) => `--${current} and --${old}` }

const purpose = `Sends each line of standard input to a topic as one record.

Examples:
  kafka-console-producer --bootstrap-server localhost:9092 --topic orders < orders.txt
  kafka-console-producer --bootstrap-server localhost:9092 --topic orders --reader-property parse.key=true --reader-property key.separator=:
`

export const main = (argv: readonly string[], io: ToolIo = processIo): Promise<number> =>
  runOptionsTool(
    {
      specs: consoleProducerOptions,
      purpose,
      malformed: 'with table',
      run
    },
    argv,
    io
  )

async function run(options: Options, io: ToolIo): Promise<number> {
  options.require('topic')
  const names = {
    config: options.renamed('producer.config', 'command-config', io, words),
    property: options.renamed('producer-property', 'command-property', io, words),
    reader: options.renamed('property', 'reader-property', io, words)
  }
  if (options.has('max-partition-memory-bytes'))
    io.out('Warning: --max-partition-memory-bytes is deprecated. Use --batch-size instead.\n')
  checkBootstrap(options.value('bootstrap-server'))
  try {
    const settings = await producerSettings(options, names, io)
    const reader = await lineReader(options, names.reader, settings, io)
    const producer = await makeProducer(settings, io)
    try {
      await sendLines({ producer, reader, topic: options.value('topic') as string, isSync: options.has('sync') }, io)
    } finally {
      await producer.close()
    }
  } catch (error) {
    if (io.signal.aborted) return exitCodeOf(io.signal)
    if (error instanceof UsageError) throw error
    io.err(`${javaError(error)}\n`)
    return 1
  }
  return 0
}

function checkBootstrap(text: string | undefined): void {
  if (text === undefined || text.trim() === '') throw new UsageError('Error while validating the bootstrap address\n')
  if (text.split(',').some((one) => !/:\d+$/.test(one.trim())))
    throw new UsageError('Please provide valid host:port like host1:9091,host2:9092\n')
}

async function lineReader(options: Options, properties: string, client: Settings, io: ToolIo): Promise<LineReader> {
  const name = options.value('line-reader') as string
  const schemaType = findSchemaType(name, 'Reader')
  if (name !== LINE_READER && schemaType === undefined) throw new ToolError(name, 'java.lang.ClassNotFoundException')
  const config = {
    ...(await readSettings(options.value('reader-config'), io)),
    ...keyValues(options.values(properties))
  }
  if (schemaType === undefined) return createLineReader(config)
  const { schemaReader } = await import('../console/schema-tools.ts')
  return await schemaReader({ schemaType, topic: options.value('topic') as string, config, client, io })
}

/** Flags override settings, and settings override the defaults of flags. */
const flags = {
  'linger.ms': 'timeout',
  acks: 'request-required-acks',
  'request.timeout.ms': 'request-timeout-ms',
  retries: 'message-send-max-retries',
  'retry.backoff.ms': 'retry-backoff-ms',
  'buffer.memory': 'max-memory-bytes',
  'batch.size': 'batch-size',
  'metadata.max.age.ms': 'metadata-expiry-ms',
  'max.block.ms': 'max-block-ms'
}

async function producerSettings(
  options: Options,
  names: { config: string; property: string },
  io: ToolIo
): Promise<Settings> {
  const settings: Settings = {
    ...(await readSettings(options.value(names.config), io)),
    ...keyValues(options.values(names.property)),
    'bootstrap.servers': options.value('bootstrap-server') as string,
    // Only the presence of the flag matters, as in Kafka's tool.
    'compression.type': options.has('compression-codec') ? options.value('compression-codec') || 'gzip' : 'none'
  }
  settings['client.id'] ??= 'console-producer'
  for (const [setting, flag] of Object.entries(flags)) options.mergeInto(settings, setting, flag)
  // Applying the flag's default would disable the kernel's automatic buffer tuning.
  if (options.has('socket-buffer-size')) options.mergeInto(settings, 'send.buffer.bytes', 'socket-buffer-size')
  options.mergeInto(settings, 'batch.size', 'max-partition-memory-bytes')
  return settings
}

interface SendTask {
  readonly producer: Producer
  readonly reader: LineReader
  readonly topic: string
  readonly isSync: boolean
}

async function sendLines({ producer, reader, topic, isSync }: SendTask, io: ToolIo): Promise<void> {
  const prompt = (): void => {
    if (io.isTerminal) io.out('>')
  }
  const sender = new PacedSender(producer, topic, io.signal)
  let lineNumber = 0
  let isGarbled = false
  const warn = (message: string): void => logWarning(io, message, LINE_READER)
  prompt()
  for await (const lines of readLines(withoutMark(io.input, warn))) {
    for (const line of lines) {
      const record = reader(line, ++lineNumber)
      if (!isGarbled && line.includes('\ufffd')) {
        isGarbled = true
        warn(`Line ${lineNumber} does not seem to be UTF-8: invalid bytes are sent as U+FFFD`)
      }
      if (isSync) await sendSync(producer, topic, record, io.signal)
      else {
        const room = sender.send(record, (error) => {
          if (error !== null) logFailure(topic, record, error, io)
        })
        if (room !== undefined) await room
      }
      prompt()
    }
  }
  await sender.flush()
}

async function sendSync(producer: Producer, topic: string, record: LineRecord, signal: AbortSignal): Promise<void> {
  try {
    await producer.send(topic, record, { signal })
  } catch (error) {
    throw new ToolError(javaError(error), 'java.util.concurrent.ExecutionException')
  }
}

function logFailure(topic: string, { key, value }: LineRecord, error: Error, io: ToolIo): void {
  const size = (text: LineRecord['key']): string =>
    text !== null && text !== undefined ? `${Buffer.byteLength(text)} bytes` : 'null'
  logError(
    io,
    `Error when sending message to topic ${topic} with key: ${size(key)}, value: ${size(value)} with error:`,
    CALLBACK_LOGGER
  )
  io.err(`${javaError(error)}\n`)
}
