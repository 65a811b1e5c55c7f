// A transaction coordinator in virtual time, with markers that the test may delay or fail.
import { EndTxnRequest, ErrorCode, InitProducerIdRequest } from '@odradek/protocol'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import {
  type MarkerWriter,
  TransactionCoordinator,
  type TransactionCoordinatorConfig,
  type TransactionMarker
} from '../../src/index.ts'
import { MemoryLog } from './memory-log.ts'

export interface WrittenMarker extends TransactionMarker {
  readonly partitions: readonly string[]
}

const DEFAULTS: TransactionCoordinatorConfig = {
  maxTimeoutMs: 900_000,
  abortIntervalMs: 10_000,
  idExpirationMs: 604_800_000,
  expirationIntervalMs: 3_600_000,
  isTwoPhaseCommitEnabled: false,
  runtime: {
    appendLingerMs: -1,
    writeTimeoutMs: 5_000,
    compression: 'none',
    loadBufferBytes: 1 << 20,
    maxPendingWrites: 1_000
  }
}

export interface Identity {
  producerId: number
  producerEpoch: number
}

export class TransactionBench {
  readonly world: VirtualWorld
  readonly log: MemoryLog
  readonly markers: WrittenMarker[] = []
  /** While true markers wait for `release`. */
  holdsMarkers = false
  /** While true, markers fail and there are no producer ids. */
  isCutOff = false
  /** Replaces every new producer id. */
  lateProducerId: Promise<number> | undefined
  areMarkersWanted = (): boolean => false
  transactionVersion = 2
  epoch = 0
  nextProducerId = 1_000
  coordinator: TransactionCoordinator
  readonly #config: TransactionCoordinatorConfig
  readonly #partitions: number
  readonly #held: (() => void)[] = []

  constructor(config: Partial<TransactionCoordinatorConfig> = {}, seed = 1, { partitions = 1 } = {}) {
    this.#partitions = partitions
    this.world = new VirtualWorld(seed)
    this.log = new MemoryLog(this.world)
    this.#config = { ...DEFAULTS, ...config }
    this.coordinator = this.#create()
  }

  static async start(config: Partial<TransactionCoordinatorConfig> = {}): Promise<TransactionBench> {
    const bench = new TransactionBench(config)
    await bench.elect()
    return bench
  }

  #create(): TransactionCoordinator {
    const markers: MarkerWriter = {
      write: async (marker, partitions, isWanted) => {
        this.areMarkersWanted = isWanted
        if (this.isCutOff) throw new Error('cut off')
        if (this.holdsMarkers) await new Promise<void>((resolve) => this.#held.push(resolve))
        const names = Array.from(partitions, ([topic, indexes]) => indexes.map((index) => `${topic}-${index}`)).flat()
        this.markers.push({ ...marker, partitions: names })
      }
    }
    return new TransactionCoordinator({
      world: this.world,
      config: this.#config,
      log: this.log,
      partitions: () => this.#partitions,
      nextProducerId: () =>
        this.isCutOff ? Promise.reject(new Error('cut off')) : (this.lateProducerId ?? this.nextProducerId++),
      transactionVersion: () => this.transactionVersion,
      markers
    })
  }

  async elect(): Promise<void> {
    for (let partition = 0; partition < this.#partitions; partition++)
      this.coordinator.onElection(partition, this.epoch)
    await this.world.advance(0)
  }

  /** The coordinator moves: another one loads the same log. */
  async failOver(): Promise<void> {
    const old = this.coordinator
    this.coordinator = this.#create()
    old.onResignation(0)
    this.epoch++
    await this.elect()
  }

  release(): void {
    this.holdsMarkers = false
    for (const resolve of this.#held.splice(0)) resolve()
  }

  /** The response after all events are handled. */
  async answer<T>(response: T | Promise<T>): Promise<T> {
    await this.world.settle()
    return response
  }

  init(transactionalId = 't', fields: Partial<Identity & { transactionTimeoutMs: number }> = {}) {
    const request = InitProducerIdRequest.create({ transactionalId, transactionTimeoutMs: 60_000, ...fields })
    return this.coordinator.initProducerId({ apiVersion: 5 }, request) as Promise<Identity & { errorCode: number }>
  }

  add(
    producer: Identity,
    indexes: readonly number[],
    { transactionalId = 't', clientVersion = 2, isAbandoned = false } = {}
  ) {
    const partitions = new Map([['topic', indexes]])
    const { producerId, producerEpoch } = producer
    return this.coordinator.addPartitions(
      { isAbandoned },
      { transactionalId, producerId, producerEpoch, partitions, clientVersion }
    )
  }

  end(producer: Identity, committed: boolean, { transactionalId = 't', apiVersion = 5 } = {}) {
    const { producerId, producerEpoch } = producer
    const request = EndTxnRequest.create({ transactionalId, producerId, producerEpoch, committed })
    return this.coordinator.endTransaction({ apiVersion }, request) as Promise<Identity & { errorCode: number }>
  }

  state(transactionalId = 't') {
    return this.coordinator.describe([transactionalId]).transactionStates?.[0]
  }

  async expect<T extends { errorCode: number } | number>(
    response: Promise<T>,
    errorCode: number = ErrorCode.NONE
  ): Promise<T> {
    const result = await this.answer(response)
    const code = typeof result === 'number' ? result : result.errorCode
    if (code !== errorCode) throw new Error(`answered with error ${code}, expected ${errorCode}`)
    return result
  }
}
