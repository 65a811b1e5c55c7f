// The loop of a console consumer: it polls, prints and counts records, and stops cleanly after enough records, after a
// timeout, after an interrupt, or when its output was closed.

import type { Consumer, ConsumerRecord } from '@odradek/client'
import { Pattern } from '@odradek/java'
import { isHopeless } from '../tool/clients.ts'
import { rewindTo } from '../tool/rewind.ts'
import { javaError, logError, ToolError, type ToolIo } from '../tool/tool.ts'
import { OutputBuffer } from './output-buffer.ts'
import type { Formatter } from './printable-record.ts'

export interface ConsumeTask extends PrintTask {
  readonly topic: string | undefined
  /** A pattern on the names of topics. */
  readonly include: string | undefined
  readonly partition: number | undefined
  /** The position where reading a partition starts. */
  readonly from: 'earliest' | 'latest' | number
}

export interface PrintTask {
  readonly formatter: Formatter
  /** The command ends when no record arrives for this time. */
  readonly timeoutMs: number | undefined
  /** -1 means no limit. */
  readonly maxMessages: number
  readonly skipsErrors: boolean
  /** For share groups: acknowledges a record that was written to the output, or skipped. */
  readonly settle?: (record: ConsumerRecord, isPrinted: boolean) => void
  /** Receives the records that could not be written to the output, before the consumer closes. */
  readonly rewind?: (records: readonly ConsumerRecord[]) => void
  readonly logger: string
}

type Reader = Pick<Consumer, 'poll' | 'close'>

/** The poll timeout when the user gives none, close to the longest delay of a timer. */
const POLL_MS = 2 ** 30

/** Closes the consumer. Throws the error of a record that cannot be printed. */
export async function consumeAndPrint(consumer: Consumer, task: ConsumeTask, io: ToolIo): Promise<void> {
  try {
    start(consumer, task)
  } catch (error) {
    await consumer.close()
    throw error
  }
  await printAndClose(consumer, { ...task, rewind: (records) => rewindTo(consumer, records) }, io)
}

/** Prints the records of a consumer that already has its partitions, and closes it. */
export async function printAndClose(consumer: Reader, task: PrintTask, io: ToolIo): Promise<void> {
  const printer = new Printer(task, io)
  try {
    await pollAndPrint(consumer, printer, task, io)
  } finally {
    await printer.flush()
    task.rewind?.(printer.unwritten)
    await consumer.close()
    io.err(`Processed a total of ${printer.count} messages\n`)
  }
}

function start(consumer: Consumer, { topic, include, partition, from }: ConsumeTask): void {
  if (partition === undefined || topic === undefined) {
    consumer.subscribe(topic === undefined ? wholeName(include as string) : [topic])
    return
  }
  const target = { topic, partition }
  consumer.assign([target])
  if (from === 'earliest') consumer.seekToBeginning([target])
  else if (from === 'latest') consumer.seekToEnd([target])
  else consumer.seek(target, from)
}

/** A pattern that the whole name of a topic must match. */
export function wholeName(text: string): RegExp {
  try {
    return new Pattern(text).whole
  } catch (error) {
    throw new ToolError((error as Error).message, 'java.util.regex.PatternSyntaxException')
  }
}

async function pollAndPrint(
  consumer: Reader,
  printer: Printer,
  { timeoutMs = POLL_MS, logger }: PrintTask,
  io: ToolIo
): Promise<void> {
  const { signal } = io
  while (!printer.isDone) {
    let records: Iterable<ConsumerRecord> & { readonly isEmpty: boolean }
    try {
      records = await consumer.poll({ timeoutMs, signal })
    } catch (error) {
      if (signal.aborted) return
      if (isHopeless(error)) throw error
      logError(io, 'Error processing message, terminating consumer process: ', logger)
      io.err(`${javaError(error)}\n`)
      return
    }
    if (records.isEmpty && timeoutMs < POLL_MS) {
      logError(io, 'Error processing message, terminating consumer process: ', logger)
      io.err('org.apache.kafka.common.errors.TimeoutException: null\n')
      return
    }
    if (!(await printer.print(records))) return
  }
}

class Printer {
  readonly #task: PrintTask
  readonly #io: ToolIo
  readonly #output: OutputBuffer
  #isUnread = false
  count = 0
  /** The formatted records that the output has not yet accepted. */
  readonly unwritten: ConsumerRecord[] = []

  constructor(task: PrintTask, io: ToolIo) {
    this.#task = task
    this.#io = io
    this.#output = new OutputBuffer(io)
  }

  get isDone(): boolean {
    const { maxMessages } = this.#task
    return maxMessages !== -1 && this.count >= maxMessages
  }

  /**
   * Returns false when the command should stop. A record counts as consumed, for committed offsets, when the next one
   * is requested.
   */
  async print(records: Iterable<ConsumerRecord>): Promise<boolean> {
    for (const record of records) {
      if (this.isDone || this.#io.signal.aborted) return false
      this.count++
      try {
        const printing = this.#task.formatter(record, this.#output)
        if (printing !== undefined) await printing
      } catch (error) {
        this.#skip(record, error)
        continue
      }
      this.unwritten.push(record)
      if (this.#output.isFull && !(await this.flush())) return false
    }
    return await this.flush()
  }

  #skip(record: ConsumerRecord, error: unknown): void {
    const { skipsErrors, settle, logger } = this.#task
    if (!skipsErrors) throw error
    logError(
      this.#io,
      `Error processing message, ${settle === undefined ? 'skipping' : 'rejecting'} this message: `,
      logger
    )
    this.#io.err(`${javaError(error)}\n`)
    settle?.(record, false)
  }

  async flush(): Promise<boolean> {
    const isRead = await this.#output.flush()
    if (!isRead && !this.#isUnread) this.#io.err('Unable to write to standard out, closing consumer.\n')
    this.#isUnread = !isRead
    if (isRead) {
      for (const record of this.unwritten.splice(0)) this.#task.settle?.(record, true)
    }
    return isRead
  }
}
