// Writes records to files in S3. A task buffers each partition's records in memory, up to `s3.buffer.bytes` in total,
// and decides when to rotate the files. A file may end at any record: partition-files.ts explains why each record is
// still stored exactly once.

import { isDeepStrictEqual } from 'node:util'
import { needsProviders } from '@odradek/aws'
import { topicPartitionKey } from '@odradek/base'
import type { Schema, Settings, Sink, SinkConnector, SinkContext, SinkPartition, SinkRecord } from '@odradek/connect'
import { DataError, localTime, RetriableError } from '@odradek/connect'
import type { Clock, World } from '@odradek/world'
import { avroFormat } from '../formats/avro.ts'
import { byteArrayFormat, type Format, jsonFormat, type Row } from '../formats/format.ts'
import { parquetFormat } from '../formats/parquet/format.ts'
import { findTimeField, TIME_TYPES } from '../formats/time-types.ts'
import { AWS_PROVIDERS, checkInstalled, PARQUET_WRITER } from '../optional-package.ts'
import { Retries } from '../retries.ts'
import { defineSink, type SinkClass } from '../sink-class.ts'
import { aivenClass, fieldsFormat, templateLayout, translateAiven } from './aiven.ts'
import { openBucket, type SinkBucket } from './bucket.ts'
import { withCompanions } from './companions.ts'
import { type Conversion, findConversion } from './compatibility.ts'
import { readCredentialsOptions } from './credentials.ts'
import { folderDefaults, toFormatNotes } from './new-folders.ts'
import { type FileType, PartitionFiles } from './partition-files.ts'
import { type Layout, partitionerLayout, RELATIVE_FOLDER } from './partitioner.ts'
import { checkStore, confluentClass, ownClass, readClassName, readLimits, s3Settings } from './settings.ts'

const KEY_BYTES_MAX = 1024
const DAY_MS = 86_400_000
const formats = {
  JsonFormat: jsonFormat,
  AvroFormat: avroFormat,
  ParquetFormat: parquetFormat,
  ByteArrayFormat: byteArrayFormat
}

export function s3Sinks(world: World, version: string): SinkConnector[] {
  return [ownClass, confluentClass, aivenClass].map((sinkClass) =>
    defineSink(sinkClass, version, {
      appending: () => ({}),
      check: (given, origin) => {
        const { settings, createLayout, hasParquet } = readPlan(sinkClass, given)
        if (hasParquet) checkInstalled(PARQUET_WRITER, origin)
        readLimits(settings)
        const credentials = readCredentialsOptions(settings)
        const checked = [createLayout(settings, world.clock, ''), new Retries(world.clock, settings)]
        if (needsProviders(credentials)) checkInstalled(AWS_PROVIDERS, origin)
        return checked
      },
      open: async (context) => {
        const { settings: given, signal, reject, log } = context
        const { clock } = world
        const bucket = await openBucket(world, { settings: readPlan(sinkClass, given).settings, signal, log })
        const defaults = sinkClass === ownClass ? await folderDefaults(world, bucket, context) : {}
        const { settings, createLayout, createFormat } = readPlan(sinkClass, { ...defaults, ...given })
        const format = await createFormat()
        const layout = createLayout(settings, clock, format.extension)
        const sink = new S3Sink({ sinkClass, settings, reject, log, bucket, clock, format, layout })
        const takesMicroseconds = TIME_TYPES in defaults && allowsMicroseconds(settings)
        const formatNotes = sinkClass === ownClass ? toFormatNotes(defaults) : undefined
        return Object.assign(sink, { takesMicroseconds, formatNotes })
      }
    })
  )
}

/** Files must record the unit, and RecordField would take a number for milliseconds. */
const allowsMicroseconds = (settings: Settings): boolean =>
  s3Settings.get(settings, TIME_TYPES) &&
  s3Settings.get(settings, 'odradek.avro.schemas') === 'plain' &&
  s3Settings.get(settings, 'timestamp.extractor') !== 'RecordField'

function readPlan(sinkClass: SinkClass, given: Settings) {
  if (sinkClass === aivenClass) {
    const settings = translateAiven(given)
    const format = fieldsFormat(settings)
    return { settings, createLayout: templateLayout, createFormat: () => format }
  }
  checkStore(given)
  const names = Object.keys(formats) as (keyof typeof formats)[]
  const values = readClassName(given, 'format.class', names)
  const others = (['keys', 'headers'] as const)
    .filter((kind) => s3Settings.get(given, `store.kafka.${kind}`))
    .map((kind) => {
      const allowed = names.filter((name) => kind === 'keys' || name !== 'ByteArrayFormat')
      return { kind, name: readClassName(given, `${kind}.format.class`, allowed) }
    })
  const createFormat = async (): Promise<Format> => {
    const companions = others.map(async ({ kind, name }) => ({
      kind,
      format: await formats[name](given),
      isWrapped: name === 'ParquetFormat' || (name === 'JsonFormat' && kind === 'headers')
    }))
    return withCompanions(await formats[values](given), await Promise.all(companions))
  }
  const hasParquet = [values, ...others.map(({ name }) => name)].includes('ParquetFormat')
  return { settings: given, createLayout: partitionerLayout, createFormat, hasParquet }
}

interface Options extends Pick<SinkContext, 'settings' | 'reject' | 'log'> {
  readonly sinkClass: SinkClass
  readonly bucket: SinkBucket
  readonly clock: Clock
  readonly format: Format
  readonly layout: Layout
}

interface Prepared extends FileType {
  readonly folder: string
  readonly timeMs: number
  readonly row: Row
}

class S3Sink implements Sink {
  readonly #options: Options
  readonly #limits: ReturnType<typeof readLimits>
  readonly #retries: Retries
  readonly #compatibility: string
  /** Confluent's rotation schedule is aligned to the clock in `timezone`, and restarts at midnight. */
  readonly #toScheduleTime: ((timeMs: number) => number) | undefined
  readonly #partitions = new Map<string, PartitionFiles>()
  /**
   * The records that were handled before a write failed, which the retry redelivers. Offsets cannot identify them,
   * because offsets may restart.
   */
  #handled = new Set<SinkRecord>()
  /**
   * An upper bound on the buffered bytes of all partitions. The exact sum is only computed when the bound reaches the
   * limit.
   */
  #bytesBound = 0
  /** True if the format drops the units of time fields and no warning has been logged yet. */
  #hasUntypedTimes: boolean
  /** The paths of the fields that conversions have dropped, so that each is logged only once. */
  readonly #droppedFields = new Set<string>()

  constructor(options: Options) {
    const { settings, sinkClass, clock } = options
    this.#options = options
    this.#limits = readLimits(settings)
    this.#retries = new Retries(clock, settings, { isConstant: sinkClass === confluentClass })
    this.#compatibility = s3Settings.get(settings, 'schema.compatibility')
    const isPlainAvro =
      options.format.extension === '.avro' && s3Settings.get(settings, 'odradek.avro.schemas') === 'plain'
    this.#hasUntypedTimes =
      (isPlainAvro || options.format.extension.endsWith('.parquet')) && !s3Settings.get(settings, TIME_TYPES)
    this.#toScheduleTime = sinkClass === confluentClass ? localTime(settings, 'timezone') : undefined
  }

  write(records: readonly SinkRecord[]): Promise<void> {
    return this.#retries.attempt(async () => {
      // Look up the files first: a partition that is released during an upload must not be reopened partway through
      // these records.
      const targets = records.map((record) => this.#filesFor(record))
      let handled = 0
      try {
        for (const [i, record] of records.entries()) {
          if (!this.#handled.has(record)) await this.#take(record, targets[i])
          handled++
          if (targets[i].records >= this.#limits.records) await this.#upload(targets[i])
          if (this.#bytesBound >= this.#limits.bytes) await this.#uploadLargestFiles()
        }
        this.#handled = new Set()
      } catch (error) {
        for (const record of records.slice(0, handled)) this.#handled.add(record)
        throw error
      }
    })
  }

  tick(): Promise<void> {
    return this.#retries.attempt(async () => {
      const nowMs = this.#options.clock.monotonicMs()
      for (const files of this.#partitions.values()) {
        if (files.opened !== undefined && files.opened.dueMs <= nowMs) await this.#upload(files)
      }
    })
  }

  /** Aiven's connector rotates its files at each offset commit. */
  async flush(): Promise<void> {
    if (this.#options.sinkClass !== aivenClass) return
    try {
      for (const files of this.#partitions.values()) await this.#upload(files)
    } catch (error) {
      // Successful writes between flushes reset this sink's retry count. Drop `retryAfterMs`, so that the worker limits
      // the retries.
      throw error instanceof RetriableError ? new RetriableError(error.message, { cause: error }) : error
    }
  }

  heldFrom(partition: SinkPartition): number | undefined {
    return this.#partitions.get(topicPartitionKey(partition))?.heldFrom
  }

  release(partitions: readonly SinkPartition[]): void {
    for (const partition of partitions) this.#partitions.delete(topicPartitionKey(partition))
  }

  async #take(record: SinkRecord, files: PartitionFiles): Promise<void> {
    // The topic was recreated or truncated. Its new records fail if their file name is taken by a file of old records.
    if (record.offset < files.nextOffset) {
      await this.#upload(files)
      files.restart()
    }
    let prepared: Prepared | undefined
    try {
      prepared = this.#prepare(record, files)
    } catch (error) {
      await this.#options.reject(record, error as Error)
    }
    if (prepared !== undefined && this.#shouldRotate(prepared, files)) await this.#upload(files)
    if (prepared !== undefined && !files.isStored(prepared.folder, record.offset)) this.#add(record, prepared, files)
    files.pass(record.offset)
  }

  async #upload(files: PartitionFiles): Promise<void> {
    const hasRecords = files.records > 0
    await files.upload(this.#options.bucket)
    if (hasRecords) this.#retries.reset()
  }

  #filesFor(record: SinkRecord): PartitionFiles {
    const source = { topic: record.originalTopic ?? record.topic, partition: record.partition }
    let files = this.#partitions.get(topicPartitionKey(source))
    if (files !== undefined) return files
    files = new PartitionFiles(source.topic, (folder, offset) => this.#options.layout.objectKey(folder, source, offset))
    this.#partitions.set(topicPartitionKey(source), files)
    return files
  }

  /** Returns undefined for an ignored record. Throws for a record that cannot be stored. */
  #prepare(record: SinkRecord, files: PartitionFiles): Prepared | undefined {
    const { format, layout } = this.#options
    if (record.value === null && !format.storesNulls) {
      if (this.#dropsNulls()) return undefined
      throw new DataError('the record has no value: set behavior.on.null.values=ignore to skip such records')
    }
    const timeMs = layout.recordTime(record)
    const folder = layout.encodePartition(record, timeMs)
    const open = files.openFile(folder)
    if (open === undefined) checkKey(files.objectKey(folder, Number.MAX_SAFE_INTEGER))
    const [from, to] = [record.valueSchema, open?.schema]
    const conversion = findConversion(this.#compatibility, { from, to })
    const schema = conversion && to ? to : from
    const encoder = format.encoderFor(schema, record)
    const row = encoder.row(conversion ? conversion.convert(record.value) : record.value, schema, record)
    if (conversion) this.#warnOfDroppedFields(conversion)
    if (schema && encoder !== open?.encoder) this.#warnOfUntypedTimes(schema)
    return { folder, timeMs, schema, encoder, row }
  }

  #warnOfDroppedFields({ droppedFields }: Conversion): void {
    for (const path of droppedFields) {
      if (this.#droppedFields.has(path)) continue
      this.#droppedFields.add(path)
      this.#options.log(
        `schema.compatibility=${this.#compatibility} omits the field ${path}, which the schema of the open file lacks; NONE keeps all fields`,
        'WARN'
      )
    }
  }

  #warnOfUntypedTimes(schema: Schema): void {
    const field = this.#hasUntypedTimes ? findTimeField(schema) : undefined
    if (field === undefined) return

    this.#hasUntypedTimes = false
    this.#options.log(
      `the files have the field ${field} as a number without its unit, which may change with the schema: set ${TIME_TYPES}=true for new folders`,
      'WARN'
    )
  }

  #dropsNulls(): boolean {
    const { settings } = this.#options
    const hasQueue =
      settings['errors.tolerance']?.toLowerCase() === 'all' && 'errors.deadletterqueue.topic.name' in settings
    const isReported = hasQueue && s3Settings.get(settings, 'report.null.values.to.dlq')
    return s3Settings.get(settings, 'behavior.on.null.values') === 'ignore' && !isReported
  }

  #shouldRotate({ folder, timeMs, encoder, schema }: Prepared, files: PartitionFiles): boolean {
    if (files.opened === undefined) return false
    if (timeMs - files.opened.timeMs >= this.#limits.spanMs) return true
    const open = files.openFile(folder)
    // Files that are partitioned by wall-clock time must have no offset gaps, or a redelivered record from a gap could
    // fall into the file's folder and be skipped.
    if (open === undefined) return this.#options.layout.usesClock
    return open.encoder !== encoder || (this.#compatibility !== 'NONE' && !isDeepStrictEqual(open.schema, schema))
  }

  #add({ offset, timestamp }: SinkRecord, prepared: Prepared, files: PartitionFiles): void {
    const before = files.bytes
    files.opened ??= { timeMs: prepared.timeMs, dueMs: this.#options.clock.monotonicMs() + this.#waitMs() }
    files.add(prepared.folder, prepared, { offset, timestamp: timestamp ?? -1, row: prepared.row })
    this.#bytesBound += files.bytes - before
  }

  /** How long a file that is opened now may wait for more records. */
  #waitMs(): number {
    const { waitMs } = this.#limits
    if (this.#toScheduleTime === undefined || !Number.isFinite(waitMs)) return waitMs
    const sinceMidnightMs = ((this.#toScheduleTime(this.#options.clock.now()) % DAY_MS) + DAY_MS) % DAY_MS
    return Math.min(waitMs - (sinceMidnightMs % waitMs), DAY_MS - sinceMidnightMs)
  }

  async #uploadLargestFiles(): Promise<void> {
    const largestFirst = [...this.#partitions.values()].sort((a, b) => b.bytes - a.bytes)
    this.#bytesBound = largestFirst.reduce((sum, { bytes }) => sum + bytes, 0)
    for (const files of largestFirst) {
      if (this.#bytesBound < this.#limits.bytes) return
      const { bytes } = files
      await this.#upload(files)
      this.#bytesBound -= bytes
    }
  }
}

function checkKey(key: string): void {
  if (Buffer.byteLength(key) > KEY_BYTES_MAX)
    throw new DataError(`the name of the record's file would exceed ${KEY_BYTES_MAX} bytes`)
  if (RELATIVE_FOLDER.test(key))
    throw new DataError('the name of the record\'s file would contain the folder "." or ".."')
}
