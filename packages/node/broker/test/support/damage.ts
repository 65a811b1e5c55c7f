// Damages the files of a VirtualNode, and plays the other replicas for its repairs.
import { ErrorCode, type FetchRequest, FetchResponse } from '@odradek/protocol'
import { inspect, LogManager, type PartitionLog } from '@odradek/storage'
import { Repairs } from '../../src/repair/repairs.ts'
import type { Peers } from '../../src/repair/replica-copies.ts'
import { batchAt, directoryOf, fail, TOPIC_ID, type VirtualNode } from './virtual-node.ts'

export const BATCH_BYTES = batchAt(0).length

/** Another replica: an error code, where NONE returns the right batch; a lost connection; or the records to return. */
export type Peer = number | 'lost' | ((offset: number) => Buffer | Promise<Buffer>)

export class TestPeers implements Peers {
  readonly requests: { brokerId: number; request: FetchRequest }[] = []
  isClosed = false
  readonly #node: VirtualNode
  readonly #peers: Readonly<Record<number, Peer>>

  constructor(node: VirtualNode, peers: Readonly<Record<number, Peer>>) {
    this.#node = node
    this.#peers = peers
  }

  get askedBrokers(): number[] {
    return this.requests.map(({ brokerId }) => brokerId)
  }

  fetch(brokerId: number, request: FetchRequest): Promise<FetchResponse> | undefined {
    if (this.isClosed || this.#node.image.brokers.get(brokerId)?.fenced !== false) return undefined
    this.requests.push({ brokerId, request })
    return respond(this.#peers[brokerId] ?? 'lost', request.topics[0].partitions[0].fetchOffset)
  }

  close(): void {
    this.isClosed = true
  }
}

async function respond(peer: Peer, offset: number): Promise<FetchResponse> {
  if (peer === 'lost') return fail()
  const partition =
    typeof peer === 'number'
      ? { errorCode: peer, records: peer === ErrorCode.NONE ? batchAt(offset) : null }
      : { errorCode: ErrorCode.NONE, records: await peer(offset) }
  return FetchResponse.create({ responses: [{ partitions: [partition] }] })
}

/** Changes a byte of the record at `offset`, in a log whose batches come from `batchAt`. */
export async function flipRecord({ state }: PartitionLog, offset: number): Promise<void> {
  const { file, baseOffset } = state.segments[state.segmentIndexFor(offset)]
  await file.write((offset - baseOffset + 1) * BATCH_BYTES - 2, [Buffer.from('X')])
}

/** Damages a record, and lets the log find that. */
export async function damageBatch(log: PartitionLog, offset: number): Promise<void> {
  await flipRecord(log, offset)
  await inspect(log, log.state.segments[log.state.segmentIndexFor(offset)])
}

/** Stops the logs of the node, and loads them again as replicas. Call it before `addReplica`. */
export async function restartLogs(
  node: VirtualNode,
  { clean, meanwhile }: { clean: boolean; meanwhile: () => Promise<unknown> }
): Promise<void> {
  const { world, nodeId, config, logs } = node
  const [log] = logs.logs()
  await logs.shutdown({ clean })
  await meanwhile()

  const configFor = () => log.config
  const owner = { topicId: TOPIC_ID, directoryId: directoryOf(nodeId), replicaCount: 3 }
  const { logDirs } = config
  node.logs = await LogManager.open({ world, logDirs, nodeId, clusterId: 'test', configFor, deferLoading: true })
  await node.logs.load(configFor, () => owner)
}

/** Gives the node a log of events-0 of which a power loss has torn one batch. Call it before `addReplica`. */
export async function startTorn(
  node: VirtualNode,
  { records, tornOffset }: { records: number; tornOffset: number }
): Promise<void> {
  const log = await node.createLog()
  for (let offset = 0; offset < records; offset++) {
    log.append(batchAt(offset), { origin: 'replication', now: 1, leaderEpoch: 3 })
  }
  await log.writer.whenWritten(records)
  await flipRecord(log, tornOffset)
  await restartLogs(node, { clean: false, meanwhile: async () => {} })
}

/** One attempt to repair the log. */
export async function repairWith(node: VirtualNode, log: PartitionLog, peers: Record<number, Peer>): Promise<void> {
  const repairs = new Repairs(node, node.replicas, () => {}, new TestPeers(node, peers))
  repairs.add(log)
  await repairs.runNow()
  repairs.close()
}
