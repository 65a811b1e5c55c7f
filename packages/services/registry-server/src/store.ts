// Reads and writes the registry's topic as an ordinary client. Several instances may share the topic.
//
// A writer acquires the single transactional id, which fences all other writers, reads to the end, decides, and
// commits. Each committed record is therefore based on all earlier records. Confluent's registry also reads aborted
// records, so each transaction first rewrites the keys of preceding aborted records with their committed values. A
// write is confirmed after it is replayed, so a reader at the last stable offset has all confirmed writes.

import { assert, registryRetentionMs, SCHEMAS_TOPIC, SerialQueue } from '@odradek/base'
import {
  type Admin,
  type Consumer,
  type Kafka,
  PartialFailureError,
  type Producer,
  type TopicDescription
} from '@odradek/client'
import {
  ACCEPT_EXISTING,
  FULL_COVERAGE,
  GuardedReader,
  growing,
  ReadDeadline,
  RebuildHistory
} from '@odradek/client/internal'
import { countMachines } from '@odradek/placement'
import { exactBackoffMs, type World } from '@odradek/world'
import { canonicalKey, type Key, type RegistryRecord } from './records.ts'
import { Code, errorText, Interruption, Refusal, refuse } from './refusal.ts'
import { State, type StateOptions } from './state.ts'
import { ensureTransactionLog } from './transaction-log.ts'

export interface StoreOptions extends StateOptions {
  readonly kafka: Kafka
  readonly world: Pick<World, 'clock' | 'timers' | 'random' | 'logger'>
  /** Default `_schemas`. */
  readonly topic?: string
  /** For a new topic; at most the number of brokers. Default 3. */
  readonly replicationFactor?: number
  /** The group in which Confluent's registry and Karapace elect their writer. Default `schema-registry`. */
  readonly groupId?: string
}

export interface Decision<T> {
  readonly records: readonly RegistryRecord[]
  readonly response: T
}

const DEFAULT_REPLICAS = 3
const CALL = { timeoutMs: 10_000 }
const WRITE_MS = 30_000
const WRITES_WAITING_MAX = 1000
const BACKOFF_MS_MAX = 1000
const FRESH_MS = 1000
const RECORD_BYTES_MAX = 1_000_000
/** Marks a config as this registry's even in a restored or mirrored topic, which has no transactions. */
const OWN_HEADER = 'odradek'

export class Store {
  readonly #options: StoreOptions
  readonly #history: RebuildHistory
  readonly #partition: { readonly topic: string; readonly partition: number }
  readonly #admin: Admin
  /** Other serializations of a key. A deletion needs a tombstone for each, or compaction would resurrect the value. */
  readonly #spellings = new Map<string, Set<string>>()
  readonly #reads = new SerialQueue()
  readonly #writes = new SerialQueue()
  #state: State
  #topicId: string | undefined
  #isReplaced = false
  #reading: Reading | undefined
  #producer: Producer | undefined
  #commit: Commit | undefined
  #position = 0
  #lastRecordOffset = -1
  #readAtMs = -Infinity
  #nextRead: Promise<void> | undefined
  #writesWaiting = 0
  #isClosed = false
  #hasNewForeignConfigs = false

  constructor(options: StoreOptions) {
    this.#options = options
    this.#partition = { topic: options.topic ?? SCHEMAS_TOPIC, partition: 0 }
    this.#admin = options.kafka.admin()
    this.#state = new State(options)
    this.#history = new RebuildHistory(options.world)
  }

  /** May be behind the topic. */
  get state(): State {
    return this.#state
  }

  /** True if the last read found the topic recreated, so that the state's ids may now identify other schemas. */
  get isReplaced(): boolean {
    return this.#isReplaced
  }

  /**
   * Resolves when the state has all writes that were confirmed before the call. Callers that wait share one request.
   */
  catchUp(): Promise<void> {
    this.#nextRead ??= this.#reads.run(async () => {
      this.#nextRead = undefined
      await this.#readToEnd('read_committed')
    })
    return this.#nextRead
  }

  /** Catches up in the background, at most once a second. */
  refresh(): void {
    if (this.#options.world.clock.monotonicMs() - this.#readAtMs > FRESH_MS) this.catchUp().catch(() => {})
  }

  /** `decide` may be called several times, and its last decision counts. */
  async write<T>(decide: (state: State) => Decision<T>): Promise<T> {
    const deadlineMs = this.#options.world.clock.monotonicMs() + WRITE_MS
    // Most registrations are of a known schema, and need neither the queue nor a fence.
    await this.catchUp()
    const { records, response } = decide(this.#state)
    if (records.length === 0) return response
    if (this.#writesWaiting >= WRITES_WAITING_MAX) refuse(Code.BUSY, 'Too many writes are waiting: try again')
    this.#writesWaiting++
    return await this.#writes.run(() => this.#writeUntil(deadlineMs, decide)).finally(() => this.#writesWaiting--)
  }

  async clusterId(): Promise<string | null | undefined> {
    return (await this.#admin.describeCluster(CALL)).clusterId
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.allSettled([
      this.#admin.close(),
      this.#reading?.consumer.close(),
      this.#producer?.close({ timeoutMs: 0 })
    ])
  }

  async #writeUntil<T>(deadlineMs: number, decide: (state: State) => Decision<T>): Promise<T> {
    const { clock, timers, random } = this.#options.world
    let failure: unknown = 'earlier writes took too long'
    let sent: (Commit & { readonly response: T }) | undefined
    for (let attempt = 0; clock.monotonicMs() < deadlineMs && !this.#isClosed; attempt++) {
      try {
        const producer = this.#producer ?? (await this.#fence())
        await this.#reads.run(() => this.#readToEnd('read_uncommitted'))
        // A commit that failed may have happened, and a second decision would then delete or add another version.
        if (sent?.isReplayed) return sent.response
        const repairs = await this.#repairs()
        const { records, response } = decide(this.#state)
        if (records.length === 0) return response
        const encoded = [...repairs, ...records].flatMap((record) => this.#encode(record))
        producer.beginTransaction()
        const results = await Promise.all(encoded.map((record) => producer.send({ ...this.#partition, ...record })))
        sent = { offset: results[results.length - 1].offset, isReplayed: false, response }
        this.#commit = sent
        await producer.commitTransaction(CALL)
        const end = sent.offset + 1
        await this.#reads.run(() => this.#replayUntil(end))
        assert(this.#position >= end, 'a write is confirmed after its replay')
        return response
      } catch (error) {
        if (error instanceof Refusal || error instanceof Interruption) throw error
        failure = error
        const producer = this.#producer
        this.#producer = undefined
        await producer?.close({ timeoutMs: 0 }).catch(() => {})
        if (/AUTH/.test(String((error as { code?: string }).code))) break
        const delayMs = (random.bytes(1)[0] / 256) * exactBackoffMs({ initialMs: 50, maxMs: BACKOFF_MS_MAX }, attempt)
        await new Promise<void>((resolve) => timers.schedule(delayMs, resolve))
      }
    }
    throw failure
  }

  async #fence(): Promise<Producer> {
    const { kafka, groupId = 'schema-registry' } = this.#options
    const { topic } = this.#partition
    if (this.#commit === undefined) await ensureTransactionLog(this.#admin, CALL)
    if (this.#reading === undefined) {
      // The transactional id outlives the topic. A new topic would give the ids in old records to other schemas.
      if (await this.#hasHadWriter()) await this.#refuseIfDeleted()
      await this.#admin.createTopics([await this.#newTopic()], { ...CALL, ...ACCEPT_EXISTING })
    }
    const configs = await this.#admin.describeConfigs([{ type: 'TOPIC', name: topic }], CALL)
    const policy = [...configs.values()][0]?.entries.get('cleanup.policy')?.value
    if (policy !== 'compact')
      refuse(Code.STORE_ERROR, `${topic} has cleanup.policy=${policy}, which loses schemas: set it to compact`)
    // Those registries do not use the transactional id, so nothing would fence them.
    const { values: groups } = await this.#admin.describeClassicGroups([groupId], CALL).outcomes()
    if (groups.get(groupId)?.members.length)
      refuse(Code.STORE_ERROR, `Another registry is running in the group ${groupId}: stop it before writing here`)
    this.#producer = kafka.producer({
      'transactional.id': this.#transactionalId,
      'transaction.timeout.ms': 15_000,
      'delivery.timeout.ms': 15_000,
      'request.timeout.ms': CALL.timeoutMs,
      'max.block.ms': CALL.timeoutMs,
      'linger.ms': 0
    })
    await this.#producer.initTransactions(CALL)
    return this.#producer
  }

  async #newTopic() {
    const { nodes } = await this.#admin.describeCluster(CALL)
    const { replicationFactor = DEFAULT_REPLICAS } = this.#options
    return {
      name: this.#partition.topic,
      numPartitions: 1,
      replicationFactor: Math.min(replicationFactor, countMachines(nodes)),
      ...growing(replicationFactor === DEFAULT_REPLICAS ? {} : { declared: replicationFactor }),
      // Odradek's controller protects a topic with this retention.
      configs: { 'cleanup.policy': 'compact', 'retention.ms': registryRetentionMs(this.#partition.topic) }
    } as const
  }

  get #transactionalId(): string {
    return `schema-registry-${this.#partition.topic}`
  }

  async #hasHadWriter(): Promise<boolean> {
    const { values, errors } = await this.#admin.describeTransactions([this.#transactionalId], CALL).outcomes()
    const [error] = errors.values()
    if (error === undefined) return true
    if (error.code === 'TRANSACTIONAL_ID_NOT_FOUND' || error.code === 'UNSUPPORTED_VERSION') return false
    throw new PartialFailureError(errors, values)
  }

  /** Asks the controller whether the name is free, because the metadata of a broker may be stale. */
  async #refuseIfDeleted(): Promise<void> {
    const { topic } = this.#partition
    const wanted = await this.#newTopic()
    const asking = this.#admin.createTopics([wanted], { ...CALL, validateOnly: true, ...ACCEPT_EXISTING })
    const { values, errors } = await asking.outcomes()
    // The controller has the topic, even if a broker cannot describe it yet.
    const error = errors.get(topic)
    if (error !== undefined && error.code !== 'UNKNOWN_TOPIC_OR_PARTITION')
      throw new PartialFailureError(errors, values)
    if (!values.get(topic)?.isNew) return
    const remedy = 'restore it, or create it with cleanup.policy=compact to start again at id 1'
    refuse(Code.STORE_ERROR, `${topic} was deleted with its schemas: ${remedy}. Then restart the registries`)
  }

  /**
   * Returns records that overwrite the aborted records after the last committed one. Earlier ones are already fixed.
   */
  async #repairs(): Promise<RegistryRecord[]> {
    const start = this.#lastRecordOffset + 1
    const end = this.#position
    if (end - start <= 1) return []
    await using consumer = this.#openConsumer('read_uncommitted')
    // Compaction of aborted records is harmless, and this reader keeps no earlier records.
    const reader = new GuardedReader(consumer, { readTombstoneRetentionMs: () => Number.POSITIVE_INFINITY })
    reader.seek(
      this.#partition,
      { offset: start, leaderEpoch: -1 },
      { upToDateMs: 0, isLoading: false, coverage: FULL_COVERAGE }
    )
    const keys = new Set<string>()
    if (!(await this.#poll(reader, end, ({ key }) => keys.add(key)))) throw this.#readFailure(end)
    return [...keys].map((text) => JSON.parse(text)).map((key) => ({ key, value: this.#state.currentValue(key) }))
  }

  #encode({ key, value }: RegistryRecord): { key: string; value: string | null; headers?: Record<string, string> }[] {
    const keyText = JSON.stringify(key)
    if (value === null) return [...(this.#spellings.get(keyText) ?? []), keyText].map((key) => ({ key, value }))
    const text = JSON.stringify(value)
    const size = Buffer.byteLength(text)
    if (size > RECORD_BYTES_MAX) {
      refuse(
        Code.SCHEMA_TOO_LARGE,
        `The record would have ${size} bytes, and the limit is ${RECORD_BYTES_MAX}. A schema is stored as a JSON string, so each quote counts twice. Move some of its types to referenced schemas`
      )
    }
    return [{ key: keyText, value: text, headers: key.keytype === 'CONFIG' ? { [OWN_HEADER]: '' } : undefined }]
  }

  async #readToEnd(isolationLevel: 'read_committed' | 'read_uncommitted'): Promise<void> {
    const { topic } = this.#partition
    this.#readAtMs = this.#options.world.clock.monotonicMs()
    const { values, errors } = await this.#admin.describeTopics([topic], CALL).outcomes()
    const description = values.get(topic)
    const error = errors.get(topic)
    if (description !== undefined) await this.#checkTopic(description)
    else if (error?.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
    else if (this.#reading !== undefined) await this.#refuseIfDeleted()
    // The first write creates the topic, and a writer must not take a broker's stale metadata for an empty topic.
    else if (isolationLevel === 'read_committed') return
    else throw error
    this.#reading ??= this.#readFromBeginning()
    const ends = await this.#admin.listOffsets([{ ...this.#partition, spec: 'latest' }], { ...CALL, isolationLevel })
    const [{ offset: end }] = ends.values()
    if (end < this.#position && isolationLevel === 'read_uncommitted')
      refuse(Code.STORE_ERROR, `${topic} has lost records: restore it, and restart the registry`)
    await this.#replayUntil(end)
  }

  async #checkTopic({ name: topic, topicId, partitions }: TopicDescription): Promise<void> {
    this.#topicId ??= topicId
    this.#isReplaced = topicId !== this.#topicId
    if (this.#isReplaced) refuse(Code.STORE_ERROR, `${topic} was deleted and created again: restart the registry`)
    // The partition count cannot be reduced. Registries write only to partition 0, but a copy that partitions by key
    // also fills the others.
    if (partitions.length === 1) return
    const others = partitions.slice(1).map((_, index) => ({ topic, partition: index + 1, spec: 'latest' as const }))
    const ends = await this.#admin.listOffsets(others, CALL)
    if (ends.values().some(({ offset }) => offset > 0))
      refuse(Code.STORE_ERROR, `${topic} has records outside partition 0: copy it to a topic with one partition`)
  }

  async #replayUntil(end: number): Promise<void> {
    if (this.#reading === undefined) return
    const { reader } = this.#reading
    if (this.#position < end) {
      const isResumed = await this.#poll(reader, end, (record) => this.#onRecord(this.#state, record))
      if (isResumed) this.#position = reader.position(this.#partition).offset
      else await this.#reload(end)
    }

    if (this.#hasNewForeignConfigs && this.#options.matchConfluent === undefined) this.#warnOfChangedLevels()
    this.#hasNewForeignConfigs = false
  }

  #warnOfChangedLevels(): void {
    const message = describeChangedLevels(this.#state)
    if (message !== undefined) this.#options.world.logger.log('WARN', 'schema.registry', message)
  }

  /** Reads the topic into a new state, and keeps the present one until that is complete. */
  async #reload(end: number): Promise<void> {
    const state = new State(this.#options)
    const reading = this.#readFromBeginning()
    let unused: Reading | undefined = reading
    let lastRecordOffset = -1
    try {
      const isComplete = await this.#poll(reading.reader, end, (record) => {
        this.#onRecord(state, record)
        lastRecordOffset = record.offset
      })
      if (!isComplete) throw this.#readFailure(end)
      if (this.#isClosed) return
      unused = this.#reading
      this.#reading = reading
      this.#state = state
      this.#position = reading.reader.position(this.#partition).offset
      this.#lastRecordOffset = lastRecordOffset
    } finally {
      await unused?.consumer.close()
    }
  }

  #onRecord(state: State, record: RawRecord): void {
    this.#lastRecordOffset = Math.max(this.#lastRecordOffset, record.offset)
    if (this.#commit?.offset === record.offset) this.#commit.isReplayed = true
    const reason = this.#replay(state, record)
    if (reason === undefined) return
    const message = `The record at offset ${record.offset} of ${this.#partition.topic} is skipped: ${reason}`
    this.#options.world.logger.log('WARN', 'schema.registry', message)
  }

  #replay(state: State, { key: keyText, value, offset, isForeign }: RawRecord): string | undefined {
    try {
      const key: Key = JSON.parse(keyText)
      const canonical = JSON.stringify(canonicalKey(key))
      if (canonical !== keyText && value !== null) this.#spellings.getOrInsert(canonical, new Set()).add(keyText)
      if (isForeign && key.keytype === 'CONFIG') this.#hasNewForeignConfigs = true
      return state.replay({ key, value: value?.length ? JSON.parse(value.toString()) : null }, offset, { isForeign })
    } catch (error) {
      return errorText(error)
    }
  }

  /** Returns false if the reader is stale, and otherwise reads at least up to `end`. */
  async #poll(reader: GuardedReader, end: number, onRecord: (record: RawRecord) => unknown): Promise<boolean> {
    const deadline = new ReadDeadline(CALL.timeoutMs)
    const findPosition = (): number => reader.position(this.#partition).offset
    do {
      const timeoutMs = deadline.nextPollMs([{ ...this.#partition, start: findPosition(), end }])
      for (const { rawKey, rawValue, offset, isTransactional, headers } of await reader.poll({ timeoutMs })) {
        const isForeign = !isTransactional && !headers.some(({ key }) => key === OWN_HEADER)
        onRecord({ key: String(rawKey), value: rawValue, offset, isForeign })
      }
      if (reader.stale.length > 0) return false
    } while (findPosition() < end)
    return true
  }

  #readFailure(end: number): Error {
    return new Error(`${this.#partition.topic} could not be read up to offset ${end}`)
  }

  /** The topic is small, so any gap causes a reload unless the broker reports what compaction has removed. */
  #readFromBeginning(): Reading {
    const consumer = this.#openConsumer('read_committed')
    const reader = new GuardedReader(consumer, { readTombstoneRetentionMs: () => 0, history: this.#history })
    reader.seekToBeginning(this.#partition)
    return { consumer, reader }
  }

  #openConsumer(isolationLevel: 'read_committed' | 'read_uncommitted'): Consumer {
    const consumer = this.#options.kafka.consumer({
      'isolation.level': isolationLevel,
      'enable.auto.commit': false,
      'allow.auto.create.topics': false,
      'auto.offset.reset': 'earliest',
      'fetch.max.wait.ms': 100,
      // With more read ahead, a load leaves tens of MB of buffers that only a full collection frees.
      'fetch.max.bytes': 1024 * 1024,
      'max.poll.records': 500
    })
    consumer.assign([this.#partition])
    return consumer
  }
}

function describeChangedLevels(state: State): string | undefined {
  const scopes = [...state.changedLevels()].map(([scope, level]) => `${scope || 'the default context'} (now ${level})`)
  if (scopes.length === 0) return undefined
  const level = state.withLevel({}).compatibilityLevel
  return (
    `Confluent's registry enforced ${level} where a config has no compatibility level, but these inherit another ` +
    `level here: ${scopes.sort().join(', ')}. To keep ${level}, set match.confluent=true (on a node, ` +
    `odradek.schema.registry.match.confluent), or run: odradek schema level SUBJECT ${level}. ` +
    'To accept the new levels, set match.confluent=false'
  )
}

interface Reading {
  readonly consumer: Consumer
  readonly reader: GuardedReader
}

/** The last record of this instance's last transaction. */
interface Commit {
  readonly offset: number
  isReplayed: boolean
}

interface RawRecord {
  readonly key: string
  readonly value: Buffer | null
  readonly offset: number
  /** Another registry wrote it. None of them uses transactions. */
  readonly isForeign: boolean
}
