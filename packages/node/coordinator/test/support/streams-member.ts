// A minimal thread of a streams application: it works on its assigned tasks until it has reported that it gave them up.
import {
  ErrorCode,
  type Input,
  StreamsGroupHeartbeatRequest,
  type StreamsGroupHeartbeatResponse
} from '@odradek/protocol'
import type { NewTopic } from '../../src/index.ts'
import type { GroupBench } from './group-bench.ts'

type Fields = Input<StreamsGroupHeartbeatRequest>
type Kind = 'active' | 'standby'
type TaskIds = NonNullable<StreamsGroupHeartbeatResponse['activeTasks']>

/**
 * Words are counted: `lines` is split by word into a repartition topic, and the counts are in a store with a changelog.
 */
export const WORD_COUNT: NonNullable<Fields['topology']> = {
  epoch: 0,
  subtopologies: [
    { subtopologyId: '0', sourceTopics: ['lines'], repartitionSinkTopics: ['by-word'] },
    {
      subtopologyId: '1',
      repartitionSourceTopics: [{ name: 'by-word' }],
      stateChangelogTopics: [{ name: 'counts', topicConfigs: [{ key: 'cleanup.policy', value: 'compact' }] }]
    }
  ]
}

export class StreamsClient {
  readonly memberId: string
  readonly processId: string
  readonly #bench: GroupBench
  readonly #fields: Fields
  apiVersion = 0
  epoch = 0
  /** The tasks that it works on now, as `kind subtopology_partition`. */
  owned = new Set<string>()
  /** The last response of the coordinator. */
  target = new Set<string>()
  newTopics: readonly NewTopic[] = []
  lastBeatMs = 0

  constructor(bench: GroupBench, memberId: string, { processId = memberId, ...fields }: Fields = {}) {
    this.#bench = bench
    this.memberId = memberId
    this.processId = processId as string
    this.#fields = { rebalanceTimeoutMs: 30_000, topology: WORD_COUNT, ...fields }
  }

  /** Sends a heartbeat and applies its response. */
  async beat(fields: Fields = {}): Promise<StreamsGroupHeartbeatResponse> {
    const isJoining = this.epoch === 0
    const request = StreamsGroupHeartbeatRequest.create({
      groupId: 'g',
      memberId: this.memberId,
      memberEpoch: this.epoch,
      activeTasks: this.#tasks('active'),
      standbyTasks: this.#tasks('standby'),
      warmupTasks: [],
      ...(isJoining ? { ...this.#fields, processId: this.processId } : {}),
      ...fields
    })
    this.lastBeatMs = this.#bench.world.clock.monotonicMs()
    const context = { apiVersion: this.apiVersion, clientId: 'client', clientHost: '/127.0.0.1' }
    const response = await this.#bench.answer(this.#bench.coordinator.streamsGroupHeartbeat(context, request)).value()
    this.newTopics = response.newTopics
    if (request.memberEpoch >= 0) this.#take(response.response)
    return response.response
  }

  /** Revokes tasks beyond the assignment, then adds the missing ones. */
  reconcile(): void {
    this.owned = new Set(this.target)
  }

  #take({ errorCode, memberEpoch, activeTasks, standbyTasks }: StreamsGroupHeartbeatResponse): void {
    if (errorCode === ErrorCode.FENCED_MEMBER_EPOCH || errorCode === ErrorCode.UNKNOWN_MEMBER_ID) {
      this.epoch = 0
      this.owned.clear()
      this.target.clear()
    }
    if (errorCode !== ErrorCode.NONE) return
    this.epoch = memberEpoch
    if (activeTasks !== null && standbyTasks !== null)
      this.target = new Set([...names('active', activeTasks), ...names('standby', standbyTasks)])
  }

  #tasks(kind: Kind): { subtopologyId: string; partitions: number[] }[] {
    const own = [...this.owned]
      .filter((name) => name.startsWith(kind))
      .map((name) => name.slice(kind.length + 1).split('_'))
    const bySubtopology = Map.groupBy(own, ([subtopologyId]) => subtopologyId)
    return Array.from(bySubtopology, ([subtopologyId, tasks]) => ({
      subtopologyId,
      partitions: tasks.map(([, partition]) => Number(partition))
    }))
  }
}

function names(kind: Kind, tasks: TaskIds): string[] {
  return tasks.flatMap(({ subtopologyId, partitions }) =>
    partitions.map((partition) => `${kind} ${subtopologyId}_${partition}`)
  )
}
