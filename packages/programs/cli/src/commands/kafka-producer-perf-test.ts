// kafka-producer-perf-test: measures the speed of sending records. Flags, output and exit codes are those of Kafka's
// tool.
import type { Producer } from '@odradek/client'
import { SplittableRandom } from '@odradek/java'
import {
  filePayloads,
  type Keys,
  monotonicPayloads,
  type Payloads,
  randomKeys,
  randomPayloads
} from '../perf/payloads.ts'
import { ProducerStats } from '../perf/producer-stats.ts'
import { Throttle } from '../perf/throttle.ts'
import { makeProducer, readSettings, type Settings } from '../tool/clients.ts'
import { type Arguments, programUsageError } from '../tool/command-line.ts'
import { PacedSender } from '../tool/paced-sender.ts'
import { runProgram } from '../tool/program-tool.ts'
import { javaError, processIo, ToolError, type ToolIo } from '../tool/tool.ts'
import { producerPerfLine } from './kafka-producer-perf-test-options.ts'

const TRANSACTION_DURATION_MS = 3000

export const main = (argv: readonly string[], io: ToolIo = processIo): Promise<number> =>
  runProgram(producerPerfLine, argv, io, async (args) => {
    const task = await readTask(args, io)
    const producer = await makeProducer(task.settings, io)
    try {
      await measure(producer, task, io)
    } finally {
      await producer.close()
    }
    return 0
  })

interface Task {
  readonly topic: string
  readonly recordCount: number
  readonly warmupCount: number
  readonly keys: Keys
  readonly payloads: Payloads
  readonly throughput: number
  readonly settings: Settings
  readonly printsMetrics: boolean
  /** undefined without transactions. */
  readonly transactionMs: number | undefined
  readonly reportingIntervalMs: number
}

async function readTask(args: Arguments, io: ToolIo): Promise<Task> {
  checkArguments(args)
  const recordSize = args.integer('--record-size')
  const file = args.value('--payload-file')
  const delimiter = args.value('--payload-delimiter') ?? '\\n'
  const seed = BigInt(args.value('--random-seed') ?? 0)
  const random = new SplittableRandom(seed)
  const payloads =
    file !== undefined
      ? filePayloads(file, delimiter, random, io)
      : recordSize !== undefined
        ? randomPayloads(recordSize, seed)
        : monotonicPayloads
  const deprecated = [
    ['--producer-props', '--command-property'],
    ['--producer.config', '--command-config']
  ]
  for (const [old, current] of deprecated) {
    if (args.has(old)) {
      io.out(`Option ${old} has been deprecated and will be removed in a future version. Use ${current} instead.\n`)
    }
  }
  const settings = await producerSettings(args, io)
  const isTransactional = args.has('--transaction-duration-ms') || settings['transactional.id'] !== undefined
  if (isTransactional) settings['transactional.id'] ??= `performance-producer-${await randomId()}`
  return {
    topic: args.value('--topic') as string,
    recordCount: args.integer('--num-records') as number,
    warmupCount: Math.max(0, args.integer('--warmup-records') ?? 0),
    keys: readKeys(args, random),
    payloads,
    throughput: Number(args.value('--throughput')),
    settings,
    printsMetrics: args.has('--print-metrics'),
    transactionMs: isTransactional ? (args.integer('--transaction-duration-ms') ?? TRANSACTION_DURATION_MS) : undefined,
    reportingIntervalMs: args.integer('--reporting-interval') ?? 5000
  }
}

function readKeys(args: Arguments, random: SplittableRandom): Keys {
  const range = args.integer('--record-key-range')
  if (range === undefined) return () => undefined
  if (args.value('--key-distribution') === 'range') return (index) => String(index % range)
  return randomKeys(random, { range, letterCount: args.integer('--record-size') ?? 0 })
}

function checkArguments(args: Arguments): void {
  const fail = (reason: string): Error => programUsageError(producerPerfLine, reason)
  const recordCount = args.integer('--num-records') as number
  const sources = [
    '--bootstrap-server',
    '--command-property',
    '--producer-props',
    '--producer.config',
    '--command-config'
  ]
  if (recordCount <= 0) throw fail('--num-records should be greater than zero.')
  if ((args.integer('--warmup-records') ?? 0) >= recordCount)
    throw fail('--warmup-records must be less than --num-records.')
  if ((args.integer('--record-size') ?? 1) <= 0) throw fail('--record-size should be greater than zero.')
  if (!sources.some((source) => args.has(source)))
    throw fail(
      'No cluster is given. Use --bootstrap-server, or set bootstrap.servers with --command-property or --command-config.'
    )
  if (args.has('--command-property') && args.has('--producer-props'))
    throw fail('--command-property and --producer-props cannot be specified together.')
  if (args.has('--command-config') && args.has('--producer.config'))
    throw fail('--command-config and --producer.config cannot be specified together.')
  if ((args.integer('--transaction-duration-ms') ?? 1) <= 0)
    throw fail('--transaction-duration-ms should be greater than zero.')
  if ((args.integer('--reporting-interval') ?? 1) <= 0) throw fail('--reporting-interval should be greater than zero.')
  if ((args.integer('--record-key-range') ?? 1) <= 0) throw fail('--record-key-range should be greater than zero.')
  const hasKeys = (args.value('--key-distribution') ?? 'none') !== 'none'
  if (hasKeys && !args.has('--record-key-range'))
    throw fail("--record-key-range is required when --key-distribution is 'range' or 'random'.")
  if (!hasKeys && args.has('--record-key-range'))
    throw fail("--key-distribution must be 'range' or 'random' when --record-key-range is specified.")
}

async function producerSettings(args: Arguments, io: ToolIo): Promise<Settings> {
  const settings = await readSettings(args.value('--command-config') ?? args.value('--producer.config'), io)
  for (const property of [...args.values('--command-property'), ...args.values('--producer-props')]) {
    const [name, value, ...more] = property.split('=')
    if (value === undefined || value === '' || more.length > 0) throw new ToolError(`Invalid property: ${property}`)
    settings[name] = value
  }
  settings['client.id'] ??= 'perf-producer-client'
  const bootstrap = args.value('--bootstrap-server')
  const transactionalId = args.value('--transactional-id')
  if (bootstrap !== undefined) settings['bootstrap.servers'] = bootstrap
  if (transactionalId !== undefined) settings['transactional.id'] = transactionalId
  return settings
}

async function randomId(): Promise<string> {
  const [{ randomBytes }, { randomUuid }] = await Promise.all([import('node:crypto'), import('@odradek/base')])
  return randomUuid((size) => randomBytes(size))
}

async function measure(producer: Producer, task: Task, io: ToolIo): Promise<void> {
  const { transactionMs, warmupCount } = task
  if (transactionMs !== undefined) await producer.initTransactions()
  if (warmupCount > 0)
    io.out(`Warmup first ${warmupCount} records. Steady state results will print after the complete test summary.\n`)
  const stats = await sendAll(producer, task, io)
  await producer.flush()
  for (const each of stats) each.printTotal()
  if (!task.printsMetrics) return
  const { printProducerMetrics } = await import('../perf/client-metrics.ts')
  printProducerMetrics(producer, io)
}

/** The statistics of all records, and those after the warm-up if there is one. */
async function sendAll(producer: Producer, task: Task, io: ToolIo): Promise<readonly ProducerStats[]> {
  const { topic, recordCount, warmupCount, keys, payloads, throughput, transactionMs, reportingIntervalMs } = task
  const newStats = (count: number, isSteadyState: boolean): ProducerStats =>
    new ProducerStats({ recordCount: count, reportingIntervalMs, isSteadyState, io })
  const stats = newStats(recordCount, false)
  let steady: ProducerStats | undefined
  const sender = new PacedSender(producer, topic)
  const throttle = new Throttle(throughput, Date.now())
  let transactionStartMs: number | undefined
  for (let index = 0; index < recordCount; index++) {
    const value = payloads(index)
    const key = keys(index)
    if (transactionMs !== undefined && transactionStartMs === undefined) {
      producer.beginTransaction()
      transactionStartMs = Date.now()
    }
    const sentMs = Date.now()
    if (warmupCount > 0 && index === warmupCount) {
      steady = newStats(recordCount - warmupCount, true)
      stats.isSilent = true
    }
    const steadyNow = steady
    const room = sender.send({ key, value }, (error) => {
      const now = Date.now()
      if (error !== null) io.err(`${javaError(error)}\n`)
      else {
        stats.record(now - sentMs, value.length, now)
        steadyNow?.record(now - sentMs, value.length, now)
      }
    })
    if (room !== undefined) await room
    if (transactionMs !== undefined && sentMs - (transactionStartMs ?? sentMs) >= transactionMs) {
      await producer.commitTransaction()
      transactionStartMs = undefined
    }
    const pause = throttle.after(index, sentMs)
    if (pause !== undefined) await pause
  }
  if (transactionStartMs !== undefined) await producer.commitTransaction()
  return steady === undefined ? [stats] : [stats, steady]
}
