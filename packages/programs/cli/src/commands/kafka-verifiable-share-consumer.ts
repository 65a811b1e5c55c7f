// kafka-verifiable-share-consumer: reads as a member of a share group and prints events as lines of JSON, for Kafka's
// tests. Works like Kafka's tool.

import type { AcknowledgedOffsets, ConsumerRecord, KafkaError, ShareConsumer } from '@odradek/client'
import { AckPattern, parseAckPattern } from '../tool/ack-pattern.ts'
import { makeShareConsumer, readSettings } from '../tool/clients.ts'
import { type Arguments, programUsageError } from '../tool/command-line.ts'
import type { CommandLine, Group } from '../tool/command-line-definition.ts'
import { BROKERS_HELP, CLIENT_FILE_HELP } from '../tool/help-texts.ts'
import { runProgram } from '../tool/program-tool.ts'
import {
  exitCodeOf,
  javaError,
  logError,
  processIo,
  type Target,
  ToolError,
  type ToolIo,
  withAdmin
} from '../tool/tool.ts'

const LOGGER = 'org.apache.kafka.tools.VerifiableShareConsumer'

const connection: Group = {
  isExclusive: true,
  required: true,
  title: 'connection'
}

const commandLine: CommandLine = {
  program: 'verifiable-share-consumer',
  description:
    'Reads a topic in a share group, and prints each poll and acknowledgement as a line of JSON for a test to check.',
  commands: [],
  options: [
    {
      long: '--bootstrap-server',
      metavar: 'HOST1:PORT1[,HOST2:PORT2[...]]',
      group: connection,
      help: BROKERS_HELP
    },
    { long: '--topic', metavar: 'TOPIC', required: true, help: 'Read this topic.' },
    { long: '--group-id', metavar: 'GROUP-ID', required: true, help: 'Join this share group.' },
    {
      long: '--max-messages',
      metavar: 'MAX-MESSAGES',
      type: 'Integer',
      help: 'Exit after this many records are acknowledged. -1 means no limit. (default: -1)'
    },
    { long: '--verbose', flag: true, help: 'Also print the key and value of each record. (default: false)' },
    {
      long: '--acknowledgement-mode',
      metavar: 'ACKNOWLEDGEMENT-MODE',
      help: 'auto acknowledges records with the next poll. sync and async commit after each poll, with and without waiting. (default: auto)'
    },
    {
      long: '--offset-reset-strategy',
      metavar: 'OFFSET-RESET-STRATEGY',
      help: 'Before reading, set share.auto.offset.reset of the group, such as earliest or latest. (default: )'
    },
    {
      long: '--command-config',
      metavar: 'CONFIG-FILE',
      help: `${CLIENT_FILE_HELP} The options override it.`
    },
    {
      long: '--ack-pattern',
      isUnlisted: true,
      help: 'The acknowledgements of consecutive offsets: accept,release,reject,renew'
    }
  ]
}

const modes = ['auto', 'sync', 'async'] as const
const POLL_MS = 5000

export const main = (argv: readonly string[], io: ToolIo = processIo): Promise<number> =>
  runProgram(commandLine, argv, io, (args) => run(args, io))

async function run(args: Arguments, io: ToolIo): Promise<number> {
  const mode = parseMode(args.value('--acknowledgement-mode') ?? 'auto')
  const types = parseAckPattern(args.value('--ack-pattern') ?? '')
  if (types.length > 0 && mode === 'auto')
    throw programUsageError(
      commandLine,
      "--ack-pattern requires --acknowledgement-mode to be 'sync' or 'async', not 'auto'"
    )
  if (types.length > 0 && types.every((type) => type === 'renew'))
    throw programUsageError(
      commandLine,
      '--ack-pattern must contain at least one non-RENEW type, or no record ever ends'
    )
  const pattern = types.length === 0 ? undefined : new AckPattern(types)
  const groupId = args.value('--group-id') as string
  const bootstrapServer = args.value('--bootstrap-server') as string
  const commandConfig = args.value('--command-config')
  const file = await readSettings(commandConfig, io)
  const consumer = await makeShareConsumer(
    {
      ...file,
      'bootstrap.servers': bootstrapServer,
      'group.id': groupId,
      'share.acknowledgement.mode': pattern === undefined ? 'implicit' : 'explicit'
    },
    io
  )
  const report = new Report(io, args.has('--verbose'))
  report.line('startup_complete')
  const requested = (): void => report.line('shutdown_requested')
  io.signal.addEventListener('abort', requested, { once: true })
  try {
    const strategy = args.value('--offset-reset-strategy') ?? ''
    if (strategy !== '') await setStrategy(strategy, { groupId, bootstrapServer, commandConfig }, report, io)
    consumer.setAcknowledgementCommitCallback((acknowledged, error) =>
      report.acknowledged(acknowledged, error, error === undefined ? pattern?.complete(acknowledged) : undefined)
    )
    consumer.subscribe(args.value('--topic') as string)
    await consume(consumer, { mode, pattern, max: args.integer('--max-messages') ?? -1 }, report, io)
  } catch (error) {
    logError(io, 'Error during processing, terminating share consumer process: ', LOGGER)
    io.err(`${javaError(error)}\n`)
  } finally {
    await consumer.close()
    report.line('shutdown_complete')
  }
  if (io.signal.aborted) return exitCodeOf(io.signal)
  io.signal.removeEventListener('abort', requested)
  // Java's tool always prints this at its end.
  requested()
  return 0
}

async function consume(
  consumer: ShareConsumer,
  { mode, pattern, max }: { mode: (typeof modes)[number]; pattern: AckPattern | undefined; max: number },
  report: Report,
  io: ToolIo
): Promise<void> {
  const { signal } = io
  while (!signal.aborted && (max < 0 || report.total < max)) {
    let records: ConsumerRecord[]
    try {
      records = (await consumer.poll({ timeoutMs: POLL_MS, signal })).toArray()
    } catch (error) {
      if (signal.aborted) return
      throw error
    }
    if (pattern !== undefined) {
      for (const record of records) consumer.acknowledge(record, pattern.next(record))
    }
    if (records.length > 0) report.consumed(records)
    if (mode === 'sync') await consumer.commitSync()
    else if (mode === 'async') consumer.commitAsync()
    await io.drained()
  }
}

function parseMode(text: string): (typeof modes)[number] {
  const mode = modes.find((each) => each === text.toLowerCase())
  if (mode === undefined)
    throw new ToolError(
      `No enum constant org.apache.kafka.tools.VerifiableShareConsumer.AcknowledgementMode.${text.toUpperCase()}`
    )
  return mode
}

async function setStrategy(
  strategy: string,
  { groupId, ...target }: Target & { groupId: string },
  report: Report,
  io: ToolIo
): Promise<void> {
  if (!/^(earliest|latest|none|by_duration:.*)$/i.test(strategy))
    throw new ToolError(`Unknown auto offset reset strategy: ${strategy}`)
  const ops = [{ name: 'share.auto.offset.reset', value: strategy.toLowerCase() }]
  await withAdmin(target, io, async (admin) => {
    await admin.incrementalAlterConfigs([{ type: 'GROUP', name: groupId, ops }])
    return 0
  })
  report.line('offset_reset_strategy_set', { offsetResetStrategy: strategy.toLowerCase() })
}

class Report {
  readonly #io: ToolIo
  readonly #isVerbose: boolean
  /** The number of acknowledged records. */
  total = 0

  constructor(io: ToolIo, isVerbose: boolean) {
    this.#io = io
    this.#isVerbose = isVerbose
  }

  line(name: string, rest: object = {}): void {
    this.#io.out(`${JSON.stringify({ timestamp: Date.now(), name, ...rest })}\n`)
  }

  consumed(records: readonly ConsumerRecord[]): void {
    if (this.#isVerbose) {
      for (const { rawKey, rawValue, topic, partition, offset } of records) {
        const [key, value] = [rawKey, rawValue].map((bytes) => bytes?.toString('utf8') ?? null)
        this.line('record_data', { key, value, topic, partition, offset })
      }
    }
    const groups = [...Map.groupBy(records, ({ topic, partition }) => `${topic}-${partition}`).values()]
    const partitions = groups.map((group) => {
      const [{ topic, partition }] = group
      return { topic, partition, count: group.length, offsets: group.map(({ offset }) => offset) }
    })
    this.line('records_consumed', { count: records.length, partitions })
  }

  acknowledged(
    { topic, partition, offsets }: AcknowledgedOffsets,
    error: KafkaError | undefined,
    ackTypeCounts: object | undefined
  ): void {
    const count = offsets.length
    const failure = error === undefined ? {} : { error: error.message }
    this.line('offsets_acknowledged', {
      count,
      partitions: [{ topic, partition, count, offsets }],
      success: error === undefined,
      ...failure,
      ackTypeCounts
    })
    if (error === undefined) this.total += count
  }
}
