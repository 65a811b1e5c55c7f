// Imports JSON lines. The records are sent in rounds of one batch per partition, and a failure ends the import. In each
// partition the unsent records therefore follow the sent ones, and importing them later keeps the order of the file.
import { murmur2, OdradekError, toPositive } from '@odradek/base'
import { createPartitioner } from '../cluster/actions.ts'
import type { Clients } from '../cluster/clients.ts'
import { noPartition, readPartitions } from '../cluster/partitions.ts'
import { Refusal } from '../refusal.ts'
import { parseTime } from '../typed-values.ts'
import { createJsonReader } from './record-json.ts'
import { type RawRecord, writeRecord } from './write.ts'

export interface Import {
  readonly topic: string
  readonly lines: string
  /** The number of the first line in its file. */
  readonly firstLine: number
  /** Otherwise the partition is chosen by the key. */
  readonly keepsPartitions: boolean
}

interface Line {
  readonly number: number
  readonly record: RawRecord
}

interface Failure {
  readonly line: Line
  readonly error: OdradekError & { readonly outcome?: string }
}

const LINES_MAX = 2 ** 20
/** Less than the default `batch.size`. */
const ROUND_BYTES = 15_000
const RECORD_OVERHEAD_BYTES = 24
/** A broker rejects the whole batch if one of its records has such an error. */
const RECORD_ERRORS = /^(MESSAGE_TOO_LARGE|RECORD_LIST_TOO_LARGE|INVALID_RECORD|INVALID_TIMESTAMP)$/

export class ImportError extends OdradekError {
  /** Why the import stopped, without the counts of this request. */
  readonly lineMessage: string
  /** The lines whose records were not acknowledged. All other lines were imported. */
  readonly unsentLines: readonly number[]
  /** Those of `unsentLines` that a broker may have stored without responding. */
  readonly uncertainLines: readonly number[]

  constructor(message: string, lines: Pick<ImportError, 'lineMessage' | 'unsentLines' | 'uncertainLines'>) {
    super('ITEMS_FAILED', message)
    this.lineMessage = lines.lineMessage
    this.unsentLines = lines.unsentLines
    this.uncertainLines = lines.uncertainLines
  }
}

/** Sends nothing if a line is invalid. Returns the number of records. */
export async function importRecords(clients: Clients, wanted: Import): Promise<number> {
  const { topic, firstLine } = wanted
  const { length: count } = await readPartitions(clients.admin, topic)
  const lines = parseLines(wanted, count, await createPartitioner(clients, topic, count))

  let attempted = 0
  for (const round of splitIntoRounds(lines, count)) {
    const failures = await sendRound(clients, topic, round)
    attempted += round.length
    if (failures.length === 0) continue

    const [{ line, error }] = failures
    const unsentLines = [...failures.map((one) => one.line), ...lines.slice(attempted)].map(({ number }) => number)
    if (unsentLines.length === lines.length && /AUTHORIZATION_FAILED$/.test(error.code)) throw error
    const uncertainLines = failures.filter((one) => one.error.outcome === 'unknown').map((one) => one.line.number)
    const summary = `${unsentLines.length} of ${lines.length} records from line ${firstLine} on were not sent`
    const lineMessage = `Line ${line.number}: ${error.message}`
    throw new ImportError(`${summary}: ${lineMessage}`, { lineMessage, unsentLines, uncertainLines })
  }
  return lines.length
}

function parseLines(
  { topic, lines, firstLine, keepsPartitions }: Import,
  count: number,
  choosePartition: (key: RawRecord['key']) => number | undefined
): Line[] {
  const texts = lines.replace(/^\ufeff/, '').split('\n', LINES_MAX + 1)
  if (texts.length > LINES_MAX) throw new Refusal('USAGE', `One request can import at most ${LINES_MAX} lines`)

  const read = createJsonReader('refuse', parseTime)
  return texts.flatMap((text, index) => {
    if (text.trim() === '') return []
    const number = firstLine + index
    const { key, value, headers, timestamp, partition: given } = read(Buffer.from(text), number)
    const kept = keepsPartitions ? given : undefined
    if (kept !== undefined && kept >= count) throw noPartition({ topic, partition: kept }, count)
    return [{ number, record: { key, value, headers, timestamp, partition: kept ?? choosePartition(key) } }]
  })
}

function* splitIntoRounds(lines: readonly Line[], partitionCount: number): Generator<Line[]> {
  const bytesByPartition = new Map<number | undefined, number>()
  let round: Line[] = []
  for (const line of lines) {
    const { key, partition: given } = line.record
    const partition = given ?? (key == null ? undefined : toPositive(murmur2(Buffer.from(key))) % partitionCount)
    const size = estimateSize(line.record)
    const before = bytesByPartition.get(partition)
    if (before !== undefined && before + size > ROUND_BYTES) {
      yield round
      round = []
      bytesByPartition.clear()
    }
    round.push(line)
    bytesByPartition.set(partition, (bytesByPartition.get(partition) ?? 0) + size)
  }
  if (round.length > 0) yield round
}

function estimateSize({ key, value, headers }: RawRecord): number {
  const parts = [key, value, ...(Array.isArray(headers) ? headers : []).flatMap((one) => [one.key, one.value])]
  return parts.reduce((sum, part) => sum + 2 + Buffer.byteLength(part ?? ''), RECORD_OVERHEAD_BYTES)
}

/** Returns the lines that were not acknowledged, beginning with the one that stopped the import. */
async function sendRound(clients: Clients, topic: string, round: readonly Line[]): Promise<Failure[]> {
  const sends = round.map((line) =>
    clients.producer.send(topic, line.record).then(
      () => [],
      (error): Failure[] => [{ line, error }]
    )
  )
  // Skips linger.ms. The sends report the outcome.
  clients.producer.flush().catch(() => {})
  const failures = (await Promise.all(sends)).flat()
  if (!failures.every(({ error }) => RECORD_ERRORS.test(error.code) && error.outcome !== 'unknown')) return failures

  // Sending the rejected records one by one finds the line that is at fault.
  for (const [index, { line }] of failures.entries()) {
    try {
      await writeRecord(clients, topic, { ...line.record, isCopy: true })
    } catch (error) {
      return [{ line, error: error as OdradekError }, ...failures.slice(index + 1)]
    }
  }
  return []
}
