// Partitions without a broker: logs on a memory disk, a clock that does not move, and a cluster that the test defines.
import { developmentProperties, loadBrokerConfig, resolveTopicConfig } from '@odradek/config'
import { encodeBatch } from '@odradek/protocol'
import { LogManager, logConfigFrom, writeMetaProperties } from '@odradek/storage'
import { createMemoryDisk, createNodeWorld, type MemoryDisk } from '@odradek/world/node'
import { type IsrChange, Partition, type PartitionHost, type PartitionState } from '../../src/replica/partition.ts'

const DIRECTORY = '/data'
const TOPIC_ID = 'partitionTestTopicIdAA'

/** Grounds for any truncation. */
export const UNWANTED = { unwanted: [{ startOffset: 0, endOffset: Infinity }] }

export class TestHost implements PartitionHost {
  readonly nodeId: number
  clockMs = 0
  readonly leaderQuota = { isExceeded: false, record: (): void => {} }
  readonly followerQuota = { isExceeded: false, record: (): void => {} }
  readonly isReadAtFollowers = false
  /** The changes that leaders requested from the controller. */
  readonly changes: IsrChange[] = []
  readonly logged: string[] = []
  readonly events = { write: (kind: string, message: string): void => void this.logged.push(`${kind}: ${message}`) }
  /** Brokers that may not join the in-sync replicas. */
  readonly ineligible = new Set<number>()

  constructor(nodeId: number) {
    this.nodeId = nodeId
  }

  nowMs(): number {
    return this.clockMs
  }

  lagMaxMs(): number {
    return 30_000
  }

  isEligible(replicaId: number): boolean {
    return !this.ineligible.has(replicaId)
  }

  brokerEpoch(): number {
    return 100
  }

  isAlive(replicaId: number): boolean {
    return !this.ineligible.has(replicaId)
  }

  isStale(_: number, brokerEpoch: number): boolean {
    return brokerEpoch < 200
  }

  requestIsr(_: Partition, change: IsrChange): void {
    this.changes.push(change)
  }

  mayLead(): boolean {
    return true
  }

  chooseDurability({ log }: Partition) {
    return log.config.durability
  }

  onRole(): void {}
}

export interface TestPartitions extends AsyncDisposable {
  readonly host: TestHost
  readonly disk: MemoryDisk
  open(state: PartitionState, options?: { minInsyncReplicas?: number; onLateLeader?: () => void }): Promise<Partition>
}

export async function openPartitions(nodeId = 1): Promise<TestPartitions> {
  const disk = createMemoryDisk()
  const world = createNodeWorld({ logLevel: 'OFF', disk, onHalt: (_, error) => assertNever(error) })
  const { config } = loadBrokerConfig({ properties: developmentProperties({ port: 0, dataDir: DIRECTORY }) })
  const logConfig = logConfigFrom(resolveTopicConfig(config, new Map()), config)
  await world.disk.mkdir(DIRECTORY)
  await writeMetaProperties(world.disk, DIRECTORY, {
    clusterId: 'partitions',
    nodeId,
    directoryId: 'partitionTestDirectAAA'
  })
  const logs = await LogManager.open({
    world,
    logDirs: [DIRECTORY],
    nodeId,
    clusterId: 'partitions',
    configFor: () => logConfig
  })
  const host = new TestHost(nodeId)
  let count = 0
  return {
    host,
    disk,
    async open(state, { minInsyncReplicas = 1, onLateLeader } = {}) {
      const partition = count++
      const log = await logs.create({ topic: 'topic', partition }, { topicId: TOPIC_ID, config: logConfig })
      return new Partition({
        topic: 'topic',
        partition,
        topicId: TOPIC_ID,
        log,
        state,
        minInsyncReplicas,
        host,
        onLateLeader
      })
    },
    [Symbol.asyncDispose]: () => logs.shutdown({ clean: false })
  }
}

function assertNever(error: unknown): never {
  throw new Error('the world was halted', { cause: error })
}

export function appendTo(partition: Partition, ...values: string[]): number {
  const records = encodeBatch({ records: values.map((value) => ({ value })), timestamp: 1 })
  const { errorCode, lastOffset } = partition.append(records, { origin: 'client', now: 1 })
  if (errorCode !== 0) throw new Error(`refused with ${errorCode}`)
  return lastOffset + 1
}

/** The code with which the wait ends. */
export const written = (partition: Partition, offset: number): Promise<number> =>
  new Promise((resolve) => partition.whenWritten(offset, resolve))
export const committed = (partition: Partition, offset: number): Promise<number> =>
  new Promise((resolve) => partition.whenCommitted(offset, resolve))

/** Holds up the writes of the log until the returned function is called. */
export function stallWrites({ log }: Partition): () => void {
  const { file } = log.state.activeSegment
  const [stall, write] = [Promise.withResolvers<void>(), file.write.bind(file)]
  file.write = (...given) => stall.promise.then(() => write(...given))
  return stall.resolve
}
