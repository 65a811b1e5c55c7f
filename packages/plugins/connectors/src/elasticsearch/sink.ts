// Writes records as documents to Elasticsearch or OpenSearch, in bulk requests. A keyed document's version is its
// record's offset, so that older records do not overwrite newer ones. conflicts.ts handles records that hit a version
// conflict. Upserts have no version, and are retried in order.

import { topicPartitionKey } from '@odradek/base'
import type { Sink, SinkConnector, SinkContext, SinkPartition, SinkRecord } from '@odradek/connect'
import { DataError, isRequested, RetriableError } from '@odradek/connect'
import type { World } from '@odradek/world'
import { loadHttpsOptions } from '../http-client.ts'
import { Retries } from '../retries.ts'
import { defineSink } from '../sink-class.ts'
import { Conflicts } from './conflicts.ts'
import { isTruncate, type Operation, TIMESTAMP_FIELD, toOperation } from './operations.ts'
import { type BulkItem, classify, describeError, parseCurrentVersion, refusesIds } from './outcomes.ts'
import { Servers } from './servers.ts'
import { type Options, readOptions, sinkClasses } from './settings.ts'

/** Bounds the cache, because a transform may route to a new topic every day. */
const TOPICS_MAX = 10_000
const FIELD_LIMIT_ADVICE = "Raise the index's index.mapping.total_fields.limit, or remove fields with a transform"

interface Result {
  readonly operation: Operation
  readonly item: BulkItem
}

const originalPartition = (record: SinkRecord): SinkPartition => ({
  topic: record.originalTopic ?? record.topic,
  partition: record.partition
})

export function elasticsearchSinks(world: World, version: string): SinkConnector[] {
  return sinkClasses.map((sinkClass) =>
    defineSink(sinkClass, version, {
      writesText: true,
      check: (settings) => [readOptions(settings, sinkClass), new Retries(world.clock, settings)],
      keyedCopy: (settings) => {
        const { idStrategy, dataStream, versionHeader, onNull } = readOptions(settings, sinkClass)
        // No topic has an empty name, so this ignores `topic.key.ignore`.
        const needsOrder = idStrategy('') === 'record.key' && dataStream === undefined && versionHeader === undefined
        const copy = { appliesTombstones: onNull === 'delete', emptying: 'empty its index', ignoresGenerations: true }
        return needsOrder ? copy : undefined
      },
      needsTruncates: (settings) => {
        const { idStrategy, onNull } = readOptions(settings, sinkClass)
        return idStrategy('') === 'record.key' && onNull === 'delete'
      },
      appending: (settings, topic) => {
        const { idStrategy, dataStream } = readOptions(settings, sinkClass)
        return idStrategy(topic) === 'record.key' && dataStream === undefined ? undefined : {}
      },
      open: async (context) => {
        const options = readOptions(context.settings, sinkClass)
        const servers = new Servers(world, options, await loadHttpsOptions(world, options.ssl, options))
        return new ElasticsearchSink(context, options, servers, new Retries(world.clock, context.settings))
      }
    })
  )
}

class ElasticsearchSink implements Sink {
  readonly #context: SinkContext
  readonly #options: Options
  readonly #servers: Servers
  readonly #retries: Retries
  /**
   * Records that were already written or rejected. A retry redelivers all records, and skips these to avoid duplicate
   * dead letters.
   */
  readonly #finished = new WeakSet<SinkRecord>()
  readonly #conflicts = new Map<string, Conflicts>()
  /**
   * Each partition's first offset since a record has been held. A restart redelivers the held record, so later records
   * with its key must be redelivered too, from whichever partition they are in.
   */
  readonly #redeliveryOffsets = new Map<string, number>()
  /** The index name for each topic. */
  readonly #indices = new Map<string, string>()
  /** The indices that this task has written to. Their counts omit the documents since the last refresh. */
  readonly #written = new Set<string>()
  #hasWarnedOfVersions = false
  #hasWarnedOfAliases = false

  constructor(context: SinkContext, options: Options, servers: Servers, retries: Retries) {
    this.#context = context
    this.#options = options
    this.#servers = servers
    this.#retries = retries
  }

  write(records: readonly SinkRecord[]): Promise<void> {
    return this.#retries.attempt(async () => {
      let operations: Operation[] = []
      for (const record of records) {
        if (this.#finished.has(record)) continue
        const index = this.#indices.get(record.topic) ?? (await this.#chooseIndex(record.topic))
        if (isTruncate(record) && this.#options.idStrategy(record.topic) === 'record.key') {
          if (isRequested(record)) this.#skipTruncate(record, index)
          else operations = await this.#passTruncate(record, index, operations)
          continue
        }

        let operation: Operation | undefined
        try {
          operation = toOperation(record, index, this.#options)
        } catch (error) {
          await this.#reject(record, error as Error, this.#options.skipsInvalid)
        }
        if (operation === undefined) continue
        const schema =
          operation.action !== 'delete' && this.#options.usesSchema(record.topic) ? record.valueSchema : null
        if (!this.#servers.isPrepared(index, schema))
          await this.#servers.prepare(index, schema, (message) => this.#context.log(message, 'WARN'))
        operations.push(operation)
      }
      await this.#sendAll(operations)
      if (this.#conflicts.size > 0) await this.#writeDueConflicts(records)
      this.#trackRedeliveryOffsets(records)
    })
  }

  /**
   * The sink deletes no documents for a TRUNCATE, so it passes one only if the user has emptied the index. Takes the
   * unsent operations before the truncate, and returns those that still apply.
   */
  async #passTruncate(record: SinkRecord, index: string, unsent: Operation[]): Promise<Operation[]> {
    const isInOrder = (await this.#context.isInOrder?.(record)) === true
    if (isInOrder && !this.#written.has(index) && (await this.#servers.isEmpty(index))) {
      const removed = new Set(unsent.filter((operation) => operation.record.topic === record.topic))
      for (const each of [record, ...removed.values().map((operation) => operation.record)]) this.#finished.add(each)
      return unsent.filter((operation) => !removed.has(operation))
    }

    const removal = isInOrder
      ? `To remove its documents too, empty the index ${index} if no other topic writes to it, and restart the task`
      : 'To remove its documents too, write a new snapshot to a new topic and index'
    const message = `the table of ${record.topic} was truncated, or a snapshot replaces its rows. ${removal}. To keep them, set errors.tolerance=all`
    await this.#reject(record, new DataError(message), this.#options.skipsInvalid)
    return unsent
  }

  /** Nothing suggests that rows were removed before a snapshot that a user has requested, possibly for another sink. */
  #skipTruncate(record: SinkRecord, index: string): void {
    this.#finished.add(record)
    this.#context.log(
      `a snapshot replaces all rows of ${record.topic}, but the index ${index} keeps the documents of rows that were removed without a delete event. If there are any, empty the index and take a new snapshot`,
      'WARN'
    )
  }

  heldFrom(partition: SinkPartition): number | undefined {
    const key = topicPartitionKey(partition)
    const offsets = [this.#conflicts.get(key)?.heldFrom, this.#redeliveryOffsets.get(key)].filter(
      (each) => each !== undefined
    )
    return offsets.length === 0 ? undefined : Math.min(...offsets)
  }

  release(partitions: readonly SinkPartition[]): void {
    for (const key of partitions.map(topicPartitionKey)) {
      this.#conflicts.delete(key)
      this.#redeliveryOffsets.delete(key)
    }
    if (this.#conflicts.size === 0) this.#redeliveryOffsets.clear()
  }

  /**
   * Keeps a topic in its existing index, so that its documents are not split between two indices when `topic.index.map`
   * takes effect.
   */
  async #chooseIndex(topic: string): Promise<string> {
    const mapped = this.#options.indexName(topic)
    const unmapped = this.#options.unmappedName?.(topic) ?? mapped
    const hasUnmappedDocuments = unmapped !== mapped && Boolean(await this.#servers.count(unmapped))
    const index = hasUnmappedDocuments && (await this.#servers.count(mapped)) === undefined ? unmapped : mapped
    if (index !== mapped)
      this.#context.log(
        `topic.index.map: ${topic} stays in ${index}, which has documents; to change that, create ${mapped} and restart the connector`,
        'WARN'
      )
    if (this.#indices.size >= TOPICS_MAX) this.#indices.clear()
    this.#indices.set(topic, index)
    return index
  }

  #trackRedeliveryOffsets(records: readonly SinkRecord[]): void {
    if (this.#conflicts.size === 0) {
      this.#redeliveryOffsets.clear()
      return
    }

    for (const record of records) {
      const key = topicPartitionKey(originalPartition(record))
      this.#redeliveryOffsets.set(key, Math.min(record.offset, this.#redeliveryOffsets.get(key) ?? record.offset))
    }
  }

  async #writeDueConflicts(records: readonly SinkRecord[]): Promise<void> {
    for (const record of records) {
      const conflicts = this.#conflicts.get(topicPartitionKey(originalPartition(record)))
      if (conflicts !== undefined) conflicts.lastOffset = record.offset
    }
    const partitions = this.#conflicts.size
    await this.#sendAll([...this.#conflicts.values()].flatMap((conflicts) => conflicts.due({ partitions })))
    for (const [key, conflicts] of this.#conflicts) {
      if (conflicts.heldFrom === undefined) this.#conflicts.delete(key)
    }
  }

  async #sendAll(operations: readonly Operation[]): Promise<void> {
    const { documentsMax, requestLength } = this.#options
    for (let start = 0, end = 0; start < operations.length; start = end) {
      let length = 0
      do length += operations[end++].document.length
      while (end < operations.length && end - start < documentsMax && length < requestLength)
      await this.#send(operations.slice(start, end))
      this.#retries.reset()
    }
  }

  async #send(batch: readonly Operation[]): Promise<void> {
    const items = await this.#servers.bulk(batch)
    if (typeof items === 'string') {
      if (batch.length === 1) return await this.#rejectOperation(batch[0], items, false)
      await this.#send(batch.slice(0, batch.length >> 1))
      return await this.#send(batch.slice(batch.length >> 1))
    }
    await this.#deleteBehindAliases(items.map((item, i) => ({ operation: batch[i], item })))

    const missing = new Set<string>()
    const duplicates: Result[] = []
    const endOffsets = new Map<string, number>()
    let obstacle: string | undefined
    for (const [i, item] of items.entries()) {
      const operation = batch[i]
      const outcome = classify(operation, item)
      if (outcome === 'fatal') {
        const advice = refusesIds(item) ? '. A time-series index needs use.autogenerated.ids=true, without upserts' : ''
        throw new Error(`${operation.index} refuses documents: ${describeError(item.error)}${advice}`)
      }
      if (outcome === 'missing index') missing.add(operation.index)
      if (outcome === 'wait' || outcome === 'missing index') obstacle = describeError(item.error)
      else if (outcome === 'malformed')
        await this.#rejectOperation(operation, describeError(item.error), this.#options.onMalformed !== 'fail')
      else if (outcome === 'field limit')
        await this.#rejectOperation(operation, `${describeError(item.error)}. ${FIELD_LIMIT_ADVICE}`, false)
      // The server keeps a deleted document's version for only a minute, so retry this operation along with the earlier
      // one that must wait.
      else if (obstacle !== undefined && operation.id !== undefined) continue
      else if (outcome === 'stored') this.#settle(operation)
      else if (operation.action === 'create') duplicates.push({ operation, item })
      else await this.#onConflict({ operation, item }, endOffsets)
    }
    if (duplicates.length > 0) await this.#onDuplicates(duplicates)
    for (const index of missing) await this.#servers.create(index)
    if (obstacle !== undefined) throw new RetriableError(`the server temporarily rejects some documents: ${obstacle}`)
  }

  async #deleteBehindAliases(results: readonly Result[]): Promise<void> {
    const deletions = results.filter(
      ({ operation: { action, index }, item }) => action === 'delete' && !item.error && (item._index ?? index) !== index
    )
    for (const [alias, group] of Map.groupBy(deletions, ({ operation }) => operation.index)) {
      const ids = group.flatMap(({ operation }) => operation.id ?? [])
      const isDeleted = await this.#servers.deleteFromOlder({ alias, writeIndex: group[0].item._index ?? alias }, ids)
      if (isDeleted || this.#hasWarnedOfAliases) continue

      this.#hasWarnedOfAliases = true
      const message = `tombstones reach only the write index of the alias ${alias}. If it has other indices, give the user the privileges read and delete on it`
      this.#context.log(message, 'WARN')
    }
  }

  #settle(operation: Operation): void {
    this.#finished.add(operation.record)
    if (this.#written.size >= TOPICS_MAX) this.#written.clear()
    this.#written.add(operation.index)
    // Check all partitions: the key may have moved to another one, and the held record is the earlier one.
    for (const conflicts of this.#conflicts.values()) conflicts.settle(operation)
  }

  async #onConflict({ operation, item }: Result, endOffsets: Map<string, number>): Promise<void> {
    if (operation.version === undefined)
      throw new RetriableError(`a document has changed: ${describeError(item.error)}`)
    // Versions from a header define the user's own record order, so the stored document wins.
    if (this.#options.versionHeader !== undefined) return this.#settle(operation)
    const version = parseCurrentVersion(item)
    if (version === undefined) {
      const reason = `the version of its document in ${operation.index} cannot be compared with its offset: ${describeError(item.error)}. Write to a new index, or skip the record with errors.tolerance=all`
      return await this.#rejectOperation(operation, reason, false)
    }
    const partition = originalPartition(operation.record)
    const key = topicPartitionKey(partition)
    const endOffset = endOffsets.get(key) ?? (await this.#endOffset(partition))
    endOffsets.set(key, endOffset)
    if (version >= endOffset)
      this.#warnOfVersions(
        `${operation.index} has documents of an earlier topic or another partition; ${key} replaces them`
      )
    const conflicts = this.#conflicts.getOrInsertComputed(key, () => new Conflicts())
    this.#settle(operation)
    conflicts.hold(operation, { version, endOffset })
  }

  async #endOffset(partition: SinkPartition): Promise<number> {
    try {
      return (await this.#context.endOffset?.(partition)) ?? Number.POSITIVE_INFINITY
    } catch (error) {
      const message = `the end of ${topicPartitionKey(partition)} is unknown: ${(error as Error).message}`
      throw new RetriableError(message, { cause: error })
    }
  }

  /**
   * A data stream never overwrites a document. An existing document with the same topic, partition and offset but a
   * different timestamp comes from an earlier topic with this name.
   */
  async #onDuplicates(duplicates: readonly Result[]): Promise<void> {
    const stored = await this.#servers.timestamps(
      duplicates.map(({ operation, item }) => ({ _index: item._index ?? operation.index, _id: operation.id ?? '' }))
    )
    const renamed: Operation[] = []
    for (const [i, { operation }] of duplicates.entries()) {
      const timeMs = toTimeMs(JSON.parse(operation.document)[TIMESTAMP_FIELD])
      const storedMs = toTimeMs(stored?.[i])
      const hasKey = this.#options.idStrategy(operation.record.topic) === 'record.key'
      if (timeMs === storedMs || operation.isForced) this.#settle(operation)
      else if (hasKey || Number.isNaN(timeMs + storedMs))
        this.#skip(operation.record, `${operation.index} already has a document with its id`)
      else renamed.push({ ...operation, id: `${operation.id}+${timeMs}`, isForced: true })
    }
    if (renamed.length > 0) await this.#send(renamed)
  }

  #warnOfVersions(message: string): void {
    if (!this.#hasWarnedOfVersions) this.#context.log(message, 'WARN')
    this.#hasWarnedOfVersions = true
  }

  async #rejectOperation(operation: Operation, reason: string, isSkipped: boolean): Promise<void> {
    await this.#reject(operation.record, new Error(reason), isSkipped)
    if (operation.isForced) this.#settle(operation)
  }

  /** With `errors.tolerance=all`, a skipped record also goes to the dead letter queue. */
  async #reject(record: SinkRecord, error: Error, isSkipped: boolean): Promise<void> {
    const isTolerant = this.#context.settings['errors.tolerance']?.toLowerCase() === 'all'
    if (isSkipped && !isTolerant) return this.#skip(record, error.message)
    await this.#context.reject(record, error)
    this.#finished.add(record)
  }

  #skip(record: SinkRecord, reason: string): void {
    const source = topicPartitionKey(originalPartition(record))
    this.#context.log(`offset ${record.offset} of ${source} is skipped: ${reason}`, 'WARN')
    this.#finished.add(record)
  }
}

/** The server may return a timestamp in a different format than it was sent in. */
function toTimeMs(time: unknown): number {
  return /^\d+$/.test(String(time)) ? Number(time) : Date.parse(String(time))
}
