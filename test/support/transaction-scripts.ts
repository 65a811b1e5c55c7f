// Scripts of valid and invalid transaction requests. A script runs against any broker and records the responses, with
// producer ids numbered in the order of their appearance.
import {
  AddOffsetsToTxnRequest,
  AddOffsetsToTxnResponse,
  AddPartitionsToTxnRequest,
  AddPartitionsToTxnResponse,
  DescribeProducersRequest,
  DescribeProducersResponse,
  DescribeTransactionsRequest,
  DescribeTransactionsResponse,
  decodeRecords,
  EndTxnRequest,
  EndTxnResponse,
  ErrorCode,
  encodeBatch,
  errorByCode,
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  InitProducerIdRequest,
  InitProducerIdResponse,
  iterateBatches,
  ListTransactionsRequest,
  ListTransactionsResponse,
  OffsetFetchRequest,
  OffsetFetchResponse,
  type RecordBatch,
  TxnOffsetCommitRequest,
  TxnOffsetCommitResponse,
  WriteTxnMarkersRequest,
  WriteTxnMarkersResponse
} from '@odradek/protocol'
import { createTopic, fetchOne, type ProduceFields, produce, type RawClient } from './raw-client.ts'

export interface Identity {
  readonly producerId: number
  readonly producerEpoch: number
}

/** Transient errors, which the two brokers return at different times. */
const PASSING: ReadonlySet<number> = new Set([
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.NOT_ENOUGH_REPLICAS
])
const WAIT_MS_MAX = 60_000

export class TransactionSession {
  readonly transcript: string[] = []
  readonly client: RawClient
  readonly id: string
  readonly #producerIds: number[] = []

  constructor(client: RawClient, id: string) {
    this.client = client
    this.id = id
  }

  note(label: string, outcome: unknown): void {
    this.transcript.push(`${label}: ${JSON.stringify(outcome)}`)
  }

  name(errorCode: number): string {
    return errorByCode(errorCode).name
  }

  /** Numbers producer ids in the order of their appearance, because they differ between brokers. */
  producer(producerId: number): string {
    if (producerId < 0) return String(producerId)
    if (!this.#producerIds.includes(producerId)) this.#producerIds.push(producerId)
    return `#${this.#producerIds.indexOf(producerId)}`
  }

  /** Retries for a minute while the response is transient. */
  async #until<T>(call: () => Promise<T>, isSettled: (response: T) => boolean): Promise<T> {
    for (const end = performance.now() + WAIT_MS_MAX; ;) {
      const response = await call()
      if (isSettled(response)) return response
      if (performance.now() > end) throw new Error(`after ${this.transcript.at(-1)}: ${JSON.stringify(response)}`)
      await new Promise((resolve) => setTimeout(resolve, 5))
    }
  }

  #settled<T>(call: () => Promise<T>, codeOf: (response: T) => number): Promise<T> {
    return this.#until(call, (response) => !PASSING.has(codeOf(response)))
  }

  async topic(name: string): Promise<string> {
    const topic = `${this.id}-${name}`
    await createTopic(this.client, topic)
    return topic
  }

  async findCoordinator(keyType: number, key: string): Promise<void> {
    const ask = () =>
      this.client.call(FindCoordinatorRequest, FindCoordinatorResponse, 4, { keyType, coordinatorKeys: [key] })
    await this.#settled(ask, ({ coordinators }) => coordinators[0].errorCode)
  }

  async init(fields: Partial<InitProducerIdRequest> = {}, version = 5): Promise<Identity> {
    await this.findCoordinator(1, this.id)
    const body = { transactionalId: this.id, transactionTimeoutMs: 60_000, ...fields }
    const response = await this.#settled(
      () => this.client.call(InitProducerIdRequest, InitProducerIdResponse, version, body),
      ({ errorCode }) => errorCode
    )
    const { errorCode, producerId, producerEpoch } = response
    this.note(`InitProducerId ${version}`, [this.name(errorCode), this.producer(producerId), producerEpoch])
    return { producerId, producerEpoch }
  }

  async add(producer: Identity, topics: Record<string, number[]>, version = 3): Promise<void> {
    const list = Object.entries(topics).map(([name, partitions]) => ({ name, partitions }))
    const body = {
      v3AndBelowTransactionalId: this.id,
      v3AndBelowProducerId: producer.producerId,
      v3AndBelowProducerEpoch: producer.producerEpoch,
      v3AndBelowTopics: list
    }
    const results = ({ resultsByTopicV3AndBelow }: AddPartitionsToTxnResponse) =>
      resultsByTopicV3AndBelow.flatMap(({ name, resultsByPartition }) =>
        resultsByPartition.map(({ partitionIndex, partitionErrorCode }) => ({
          name,
          partitionIndex,
          partitionErrorCode
        }))
      )
    const response = await this.#settled(
      () => this.client.call(AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, version, body),
      (response) => results(response)[0].partitionErrorCode
    )
    const lines = results(response).map(
      ({ name, partitionIndex, partitionErrorCode }) => `${name}-${partitionIndex} ${this.name(partitionErrorCode)}`
    )
    this.note(`AddPartitionsToTxn ${version}`, lines.sort())
  }

  async addOffsets(producer: Identity, groupId: string, version = 3): Promise<void> {
    const body = { transactionalId: this.id, ...identity(producer), groupId }
    const { errorCode } = await this.#settled(
      () => this.client.call(AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, version, body),
      (response) => response.errorCode
    )
    this.note(`AddOffsetsToTxn ${version}`, this.name(errorCode))
  }

  async produce(
    producer: Identity,
    topic: string,
    baseSequence: number,
    fields: ProduceFields & { value?: string; isTransactional?: boolean } = {}
  ): Promise<void> {
    if (producer.producerId < 0) return
    const { value = 'value', isTransactional = true, version = 12 } = fields
    const records = encodeBatch({
      ...identity(producer),
      baseSequence,
      isTransactional,
      records: [{ value }],
      timestamp: Date.now()
    })
    const response = await this.#settled(
      () => produce(this.client, topic, records, { transactionalId: this.id, ...fields, version }),
      ({ errorCode }) => errorCode
    )
    this.note(`Produce ${version}`, [this.name(response.errorCode), response.baseOffset, response.errorMessage])
  }

  async end(producer: Identity, committed: boolean, version = 5): Promise<Identity> {
    const body = { transactionalId: this.id, ...identity(producer), committed }
    const response = await this.#settled(
      () => this.client.call(EndTxnRequest, EndTxnResponse, version, body),
      ({ errorCode }) => errorCode
    )
    const next = version >= 5 ? [this.producer(response.producerId), response.producerEpoch] : []
    this.note(`EndTxn ${version} ${committed ? 'commit' : 'abort'}`, [this.name(response.errorCode), ...next])
    return version >= 5 && response.errorCode === ErrorCode.NONE ? response : producer
  }

  async commitOffset(
    producer: Identity,
    groupId: string,
    topic: string,
    fields: Partial<TxnOffsetCommitRequest> & { offset?: number; metadata?: string; partition?: number } = {},
    version = 5
  ): Promise<void> {
    const { offset = 1, metadata = '', partition = 0, ...others } = fields
    const partitions = [{ partitionIndex: partition, committedOffset: offset, committedMetadata: metadata }]
    const body = {
      transactionalId: this.id,
      ...identity(producer),
      groupId,
      ...others,
      topics: [{ name: topic, partitions }]
    }
    await this.findCoordinator(0, groupId)
    const codeOf = ({ topics }: TxnOffsetCommitResponse) => topics[0].partitions[0].errorCode
    const response = await this.#settled(
      () => this.client.call(TxnOffsetCommitRequest, TxnOffsetCommitResponse, version, body),
      codeOf
    )
    this.note(`TxnOffsetCommit ${version}`, this.name(codeOf(response)))
  }

  async offset(groupId: string, topic: string, isStable = true): Promise<void> {
    if (isStable) await this.#state()
    const groups = [{ groupId, topics: [{ name: topic, partitionIndexes: [0] }] }]
    const response = await this.client.call(OffsetFetchRequest, OffsetFetchResponse, 9, {
      groups,
      requireStable: isStable
    })
    const [{ errorCode, topics }] = response.groups
    const found = topics[0]?.partitions[0]
    this.note('OffsetFetch', [this.name(found?.errorCode ?? errorCode), found?.committedOffset, found?.metadata])
  }

  async writeMarkers(
    marker: Identity & { isCommit: boolean; coordinatorEpoch?: number; transactionVersion?: number },
    topics: Record<string, number[]>,
    version = 2
  ): Promise<void> {
    const { isCommit: transactionResult, coordinatorEpoch = 0, transactionVersion = 0 } = marker
    const list = Object.entries(topics).map(([name, partitionIndexes]) => ({ name, partitionIndexes }))
    const markers = [{ ...identity(marker), transactionResult, coordinatorEpoch, transactionVersion, topics: list }]
    const response = await this.client.call(WriteTxnMarkersRequest, WriteTxnMarkersResponse, version, { markers })
    const lines = response.markers.flatMap((each) =>
      each.topics.flatMap(({ name, partitions }) =>
        partitions.map(({ partitionIndex, errorCode }) => `${name}-${partitionIndex} ${this.name(errorCode)}`)
      )
    )
    this.note(`WriteTxnMarkers ${version}`, lines.sort())
  }

  /** Describes the transaction once all its markers are written, or it has the `expected` state. */
  async #state(
    transactionalId = this.id,
    expected?: string
  ): Promise<DescribeTransactionsResponse['transactionStates'][number]> {
    const response = await this.#until(
      () =>
        this.client.call(DescribeTransactionsRequest, DescribeTransactionsResponse, 0, {
          transactionalIds: [transactionalId]
        }),
      ({ transactionStates: [{ errorCode, transactionState }] }) =>
        !PASSING.has(errorCode) &&
        (expected === undefined ? !transactionState.startsWith('Prepare') : expected === transactionState)
    )
    return response.transactionStates[0]
  }

  async describe(transactionalId = this.id, expected?: string): Promise<void> {
    const found = await this.#state(transactionalId, expected)
    const {
      errorCode,
      transactionState,
      producerId,
      producerEpoch,
      transactionTimeoutMs,
      transactionStartTimeMs,
      topics
    } = found
    const partitions = topics.map(({ topic, partitions: indexes }) => `${topic}-${[...indexes].sort()}`).sort()
    const hasStarted = transactionStartTimeMs > 0
    const state = [
      this.name(errorCode),
      transactionState,
      this.producer(producerId),
      producerEpoch,
      transactionTimeoutMs,
      hasStarted
    ]
    this.note('DescribeTransactions', [...state, ...partitions])
  }

  async list(fields: Partial<ListTransactionsRequest>, version = 2): Promise<void> {
    const response = await this.client.call(ListTransactionsRequest, ListTransactionsResponse, version, fields)
    const own = response.transactionStates.filter(({ transactionalId }) => transactionalId.startsWith(this.id))
    const lines = own.map(({ transactionalId, transactionState }) => `${transactionalId} ${transactionState}`)
    const filters = JSON.stringify({
      ...fields,
      producerIdFilters: fields.producerIdFilters?.map((id) => this.producer(id))
    })
    this.note(`ListTransactions ${version} ${filters}`, [
      this.name(response.errorCode),
      response.unknownStateFilters,
      lines.sort()
    ])
  }

  async producers(topic: string): Promise<void> {
    await this.#state()
    const response = await this.client.call(DescribeProducersRequest, DescribeProducersResponse, 0, {
      topics: [{ name: topic, partitionIndexes: [0] }]
    })
    const [{ errorCode, activeProducers }] = response.topics[0].partitions
    const lines = activeProducers.map(({ producerId, producerEpoch, lastSequence, currentTxnStartOffset }) =>
      [this.producer(producerId), producerEpoch, lastSequence, currentTxnStartOffset].join()
    )
    this.note('DescribeProducers', [this.name(errorCode), ...lines.sort()])
  }

  /** Records every batch of the log, and the response to a read_committed fetch. */
  async read(topic: string, expectedState?: string): Promise<void> {
    await this.#state(this.id, expectedState)
    const { highWatermark, lastStableOffset, records, abortedTransactions } = await fetchOne(this.client, topic, 0, {
      isolationLevel: 1
    })
    const batches = iterateBatches(records ?? Buffer.alloc(0)).map((batch) => this.#describeBatch(batch))
    const aborted = (abortedTransactions ?? []).map(
      ({ producerId, firstOffset }) => `${this.producer(producerId)}@${firstOffset}`
    )
    this.note('Fetch', [highWatermark, lastStableOffset, batches, aborted])
  }

  #describeBatch(batch: RecordBatch): string {
    const { baseOffset, producerId, producerEpoch, baseSequence, isControl } = batch
    const records = decodeRecords(batch).map(({ key, value }) =>
      isControl ? `marker ${key?.toString('hex')} ` : String(value)
    )
    return [baseOffset, this.producer(producerId), producerEpoch, baseSequence, ...records].join(' ')
  }
}

const identity = ({ producerId, producerEpoch }: Identity) => ({ producerId, producerEpoch })
