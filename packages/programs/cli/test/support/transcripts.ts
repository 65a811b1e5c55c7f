// Recorded runs of Apache Kafka's commands (goldens, cli-transcripts.ndjson): runs one in this process, and removes
// volatile text and text of Java classes. Used by the transcripts here (Odradek's broker) and by
// test/commands/transcripts.e2e.ts (Apache Kafka's).
import assert from 'node:assert/strict'
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { setTimeout } from 'node:timers/promises'
import type { ToolIo } from '../../src/tool/tool.ts'
import { comparable, recordedRelease } from './comparable.ts'
import { withHelpOutline } from './help-outline.ts'
import { memoryIo } from './memory-io.ts'

export interface Transcript {
  readonly n: number
  readonly tool: string
  readonly args: readonly string[]
  readonly stdin?: string
  /** `timeout`: it was still running after 60 seconds. */
  readonly exitCode: number | 'timeout'
  readonly stdout: string
  readonly stderr: string
  /** Contents of the files that the arguments name. */
  readonly files?: Readonly<Record<string, string>>
  readonly note?: string
}

export interface Outcome {
  readonly exitCode: number
  readonly stdout: string
  readonly stderr: string
}

export interface Surroundings {
  readonly bootstrap: string
  readonly controller: string
  readonly cwd: string
  /** The time before the first run began. */
  readonly startedAt?: Date
  /** Stops a command that would not end by itself. */
  readonly signal?: AbortSignal
}

/**
 * The console consumers that end by their timeout, which need not be as long as in the recording. The last one commits
 * offsets, so it cannot be repeated when it has missed its records. All others end by a count of records.
 */
const consumerTimeoutsMs: Readonly<Record<number, string>> = { 57: '1500', 75: '1500', 89: '1500', 104: '5000' }
const PATIENT_CONSUMER_MS = '45000'

/** A record without a key goes to any partition; in the recording it was the last one. */
const toLastPartition = 67

async function withoutChance<T>(run: () => Promise<T>): Promise<T> {
  const { randomInt } = crypto
  try {
    crypto.randomInt = ((bound: number) => bound - 1) as typeof randomInt
    syncBuiltinESMExports()
    return await run()
  } finally {
    crypto.randomInt = randomInt
    syncBuiltinESMExports()
  }
}

/** Yields one line at a time, so that the records have different timestamps, as in the recording. */
async function* typed(stdin: string): AsyncGenerator<Uint8Array> {
  for (const line of stdin.split(/(?<=\n)/)) {
    yield Buffer.from(line)
    await setTimeout(2)
  }
}

/** These runs would wait for thirty seconds; two are enough. */
const impatient: Readonly<Record<number, readonly string[]>> = { 353: ['--timeout', '2000'] }

/** The command of this project, in this process. */
export async function runCommand(
  { n, tool, args, stdin = '' }: Pick<Transcript, 'tool' | 'args' | 'stdin'> & { readonly n?: number },
  { bootstrap, controller, cwd, signal, startedAt }: Surroundings
): Promise<Outcome> {
  const { main } = (await import(`../../src/commands/${tool}.ts`)) as {
    main(argv: readonly string[], io: ToolIo): Promise<number>
  }
  const io = memoryIo({
    input: typed(stdin),
    signal: signal ?? new AbortController().signal,
    cwd
  })
  const given = [...args, ...(impatient[n ?? 0] ?? []), ...recordedRelease(n)]
  const filled = given.map((argument, index) =>
    args[index - 1] === '--timeout-ms' && n !== undefined
      ? (consumerTimeoutsMs[n] ?? PATIENT_CONSUMER_MS)
      : argument
          .replace('<BOOTSTRAP>', bootstrap)
          .replace('<CONTROLLER>', controller)
          .replace('<ISOTIME>', startedAt?.toISOString().slice(0, 23) ?? '')
  )
  const exitCode = n === toLastPartition ? await withoutChance(() => main(filled, io)) : await main(filled, io)
  const addresses = (text: string): string =>
    text.replaceAll(bootstrap, '<BOOTSTRAP>').replaceAll(controller, '<CONTROLLER>')
  return { exitCode, stdout: addresses(io.stdout()), stderr: addresses(io.stderr()) }
}

/** The parts that differ from run to run, as the goldens mask them. */
export const masked = (text: string): string =>
  text
    .replace(/[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}/g, '<UUID>')
    .replace(/console-consumer-(\d+|<N>)/g, 'console-consumer-<N>')
    .replace(/(?<![-\w])[A-Za-z0-9_-]{22}(?![-\w])/g, '<ID>')
    .replace(/^\[\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}\]/gm, '[<TIME>]')
    .replace(/(localhost )\d+ +/g, '$1<PORT> ')
    .replace(/^(CreateTime|LogAppendTime):\d+/gm, '$1:<MS>')
    // The records of coordinators, and their partitions, depend on random ids of groups and topics.
    .replace(/^(__(?:consumer_offsets|share_group_state):\d+):\d+$/gm, '$1:<N>')
    .replace(/perf-consumer-(\d+|<N>)\) *$/gm, 'perf-consumer-<N>)')
    .replace(/"timestamp":\d+/g, '"timestamp":<MS>')
    .replace(/"avg_throughput":[\d.]+/g, '"avg_throughput":<N>')

/** Removes Java's stack frames, class names, causes and log lines from messages. */
export const terse = (text: string): string =>
  text
    .replace(/^The consumer rebalance protocol \(KIP-848\).*\n/gm, '')
    .replace(/^\[<TIME>\] (WARN|ERROR) \[(AdminClient|Consumer|Producer|ShareConsumer).*\n/gm, '')
    .replace(/^\t<STACK>\n/gm, '')
    .replace(/^(joptsimple|java|org\.apache)[\w.]+(Exception)?: .*\n/gm, '')
    .replace(/^Caused by.*\n/gm, '')
    .replace(/\n+$/, '\n')

/**
 * Runs with a random order of lines: records of several partitions, and groups and topics in the order of Java's hash
 * maps.
 */
const unordered: ReadonlySet<number> = new Set([104, 106, 107, 108, 109, 145, 184])
const sortedLines = (text: string): string => text.split('\n').sort().join('\n')

/** The runs that list the supported versions of features and APIs. */
const listsVersions: ReadonlySet<number> = new Set([263, 280])
const highestVersions = /(?<=SupportedMaxVersion: )\S+ *|(?<= to |usable: )\d+(?= \[|\])/g

/**
 * A node may follow a later Kafka than the recording. Its lines with higher versions become the recorded ones, and new
 * APIs are dropped.
 */
function withRecordedVersions(actual: string, recorded: string): string {
  const name = (line: string): string | undefined => /^Feature: \S+|^\t\w+\(\d+\)/.exec(line)?.[0]
  const ranged = (line: string): string => line.replace(/: (\d+) \[/, ': $1 to $1 [')
  const rest = (line: string): string =>
    ranged(line)
      .replace(highestVersions, '')
      .replace(/Epoch: \d+|,$/, '')
  const highest = (line: string): string => ranged(line).match(highestVersions)?.join() ?? ''
  const recordedLines = new Map(recorded.split('\n').map((line) => [name(line), line]))
  const lines = actual.split('\n').flatMap((line) => {
    if (name(line) === undefined) return [line]
    const old = recordedLines.get(name(line))
    if (old === undefined) return line.startsWith('\t') ? [] : [line]
    const isLater = highest(line).localeCompare(highest(old), 'en', { numeric: true }) >= 0
    return [isLater && rest(line) === rest(old) ? old : line]
  })
  return lines.join('\n')
}

export function assertSameText({ n, tool, args, stdout, stderr }: Transcript, outcome: Outcome): void {
  const actual = withHelpOutline(args, outcome)
  const lines = unordered.has(n) ? sortedLines : (text: string): string => text
  const output = (text: string): string => lines(masked(comparable(tool, text)))
  const errors = (text: string): string => terse(masked(comparable(tool, text)))
  const printed = listsVersions.has(n) ? withRecordedVersions(actual.stdout, stdout) : actual.stdout
  assert.equal(output(printed), output(stdout))
  assert.equal(errors(actual.stderr), errors(stderr))
}
