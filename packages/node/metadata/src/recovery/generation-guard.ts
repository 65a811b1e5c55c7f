// Fences quorum members of different generations from each other. Two lost voters that return are a majority of their
// old quorum. If they learned the recovered quorum's epoch, they could depose its leader, so no message may pass
// between the two quorums.
//
// A recovered node includes its generation in every quorum request and response. A node from an earlier generation
// shuts down when it sees that. Only a node whose metadata cannot have had any effect continues, and fetches the
// leader's snapshot.
import {
  ApiKey,
  type BeginQuorumEpochRequest,
  ErrorCode,
  ExtensionTag,
  extensionField,
  FetchRequest,
  FetchResponse,
  readExtension,
  type VoteRequest
} from '@odradek/protocol'
import type { TimerHandle, World } from '@odradek/world'
import type { Peer } from '../quorum-member.ts'
import { firstEpoch, firstId, generationAt } from './generation.ts'

export interface GenerationGuardOptions {
  readonly world: World
  readonly clusterId: string
  readonly log: { readonly logEndOffset: number }
  readonly isVoter: (nodeId: number) => boolean
  /** Whether this node may replace its metadata with that of a later generation. */
  readonly mayFollow: () => boolean
  /** Called once if this node sees a later generation that it may not follow. */
  readonly onSuperseded: (generation: number) => void
}

const REFUSAL = { errorCode: ErrorCode.INCONSISTENT_VOTER_SET }
const GENERATION_BYTES = 2
const ANNOUNCE_MS = 2000
const GUARDED_APIS: readonly number[] = [ApiKey.FETCH, ApiKey.VOTE, ApiKey.BEGIN_QUORUM_EPOCH, ApiKey.END_QUORUM_EPOCH]

export class GenerationGuard {
  readonly #options: GenerationGuardOptions
  /** The generation whose snapshot this node is about to fetch. */
  #followed = 0
  #isSuperseded = false
  #timer: TimerHandle | undefined
  #announcements: Peer[] = []

  constructor(options: GenerationGuardOptions) {
    this.#options = options
  }

  get #generation(): number {
    return generationAt(this.#options.log.logEndOffset)
  }

  /** Wraps a connection to another member. */
  watch(connection: Peer): Peer {
    return {
      request: async (request, response, body, options) => {
        if (!GUARDED_APIS.includes(request.apiKey ?? -1)) return connection.request(request, response, body, options)

        // Until it has the snapshot, a follower may fetch in the later generation, but not stand for election.
        const generation = Math.max(this.#generation, request.apiKey === ApiKey.FETCH ? this.#followed : 0)
        const reply = await connection.request(request, response, withGeneration(body, generation), options)

        this.#learn(readGeneration(reply))
        if (this.#isSuperseded) throw new Error('the quorum was recovered without this node')
        return reply
      },
      close: () => connection.close()
    }
  }

  /** Calls `respond` unless the request comes from another generation. */
  async handle(apiKey: number, request: unknown, respond: () => Promise<object>): Promise<object> {
    if (!GUARDED_APIS.includes(apiKey)) return respond()

    const theirs = readGeneration(request)
    const isOwnCluster = (request as FetchRequest | VoteRequest).clusterId === this.#options.clusterId
    if (isOwnCluster) this.#learn(theirs)

    const isOutdated = theirs < this.#generation && !this.#isCurrent(apiKey, request)
    const response = this.#isSuperseded || isOutdated ? REFUSAL : await respond()
    return isOwnCluster ? withGeneration(response, this.#generation) : response
  }

  /** Sends the generation to former controllers at intervals: they may not know the address of any present voter. */
  announce(connectToFormer: () => Peer[]): void {
    if (this.#generation === 0) return
    this.close()

    const request = withGeneration({ clusterId: this.#options.clusterId }, this.#generation)
    this.#announcements = connectToFormer()
    for (const connection of this.#announcements)
      connection.request(FetchRequest, FetchResponse, request).catch(() => {})

    if (this.#announcements.length === 0) return
    this.#timer = this.#options.world.timers.schedule(ANNOUNCE_MS, () => this.announce(connectToFormer))
  }

  close(): void {
    this.#timer?.cancel()
    for (const connection of this.#announcements.splice(0)) connection.close()
  }

  #learn(generation: number): void {
    if (generation <= Math.max(this.#generation, this.#followed) || this.#isSuperseded) return

    if (this.#options.mayFollow()) {
      this.#followed = generation
      return
    }
    this.#isSuperseded = true
    this.#options.onSuperseded(generation)
  }

  /**
   * Infers from a request's content whether it belongs to the current generation, because Apache Kafka sends no
   * generation.
   */
  #isCurrent(apiKey: number, request: unknown): boolean {
    const generation = this.#generation

    if (apiKey === ApiKey.FETCH) {
      const offset = (request as FetchRequest).topics.at(0)?.partitions.at(0)?.fetchOffset ?? 0
      return offset === 0 || offset >= firstId(generation)
    }
    if (apiKey === ApiKey.VOTE) {
      const offset = (request as VoteRequest).topics.at(0)?.partitions.at(0)?.lastOffset ?? 0
      return offset >= firstId(generation)
    }
    const leader = (request as BeginQuorumEpochRequest).topics.at(0)?.partitions.at(0)
    return leader !== undefined && leader.leaderEpoch > firstEpoch(generation) && this.#options.isVoter(leader.leaderId)
  }
}

function withGeneration<T>(message: T, generation: number): T {
  if (generation === 0) return message

  const data = Buffer.alloc(GENERATION_BYTES)
  data.writeUInt16BE(generation)
  return { ...message, unknownTaggedFields: [extensionField(ExtensionTag.QUORUM_GENERATION, data)] }
}

function readGeneration(message: unknown): number {
  const data = readExtension(message as object, ExtensionTag.QUORUM_GENERATION)
  return data?.length === GENERATION_BYTES ? data.readUInt16BE() : 0
}
