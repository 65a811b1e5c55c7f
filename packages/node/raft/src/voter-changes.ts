// The leader's side of changes to the voters (KIP-853). One voter at a time is added, removed or updated, by a
// VotersRecord that applies at once. The next change waits until that record is committed, and the first change until
// the leader has committed a record of its own epoch: otherwise two sets of voters could have majorities without a
// voter in common.
import { assert, isLocalOnly, ZERO_UUID } from '@odradek/base'
import {
  type AddRaftVoterRequest,
  type AddRaftVoterResponse,
  ErrorCode,
  type Input,
  type RemoveRaftVoterRequest,
  type RemoveRaftVoterResponse,
  type UpdateRaftVoterRequest,
  type UpdateRaftVoterResponse
} from '@odradek/protocol'
import type { TimerHandle, World } from '@odradek/world'
import { errorText } from './peer-log.ts'
import type { KRaftVersions } from './peers.ts'
import type { RaftCore } from './raft-core.ts'
import type { Destination, QuorumRequest, QuorumResponse } from './raft-events.ts'
import { describeVoter, isVoter, type NodeKey, type QuorumMembership, updateVoter, type Voter } from './voter-set.ts'

export interface VoterChangesOptions {
  readonly world: World
  readonly core: RaftCore
  readonly node: NodeKey
  readonly clusterId: string | undefined
  readonly listenerName: string
  readonly requestTimeoutMs: number
  /** Asks another node which values of kraft.version it supports. Rejects when it does not respond. */
  readonly askVersions: (to: Destination) => Promise<KRaftVersions>
  readonly ask: (to: Destination, request: QuorumRequest) => Promise<Pick<QuorumResponse, 'errorCode'>>
  readonly registeredHost: (id: number, listenerName: string) => string | undefined
  /** Appends a record with a new set of voters, and returns its offset. */
  readonly append: (membership: QuorumMembership) => number
}

interface Outcome {
  readonly errorCode: number
  readonly errorMessage: string | null
}

interface Waiting {
  readonly offset: number
  readonly settle: (outcome: Outcome) => void
}

type AddressedNode = NodeKey & Pick<Voter, 'endpoints'>

const ANOTHER_NODE = 'another node is there'
const LOGGER = 'org.apache.kafka.raft.KafkaRaftClient'
const DONE: Outcome = { errorCode: ErrorCode.NONE, errorMessage: null }

export class VoterChanges {
  readonly #options: VoterChangesOptions
  /** True while a new voter's supported versions are being requested. No other change may start during that time. */
  #isAsking = false
  /** Responses that wait until the record of their change is committed. */
  #waiting: Waiting[] = []
  /** The data that voters reported to this leader; with kraft.version 0 the log does not contain it. */
  readonly #registered = new Map<number, Voter>()
  /** The last address of each voter that was refused, which is logged once. */
  readonly #unreachable = new Map<number, string>()

  constructor(options: VoterChangesOptions) {
    this.#options = options
  }

  async add(request: AddRaftVoterRequest): Promise<Input<AddRaftVoterResponse>> {
    const { core, listenerName, requestTimeoutMs } = this.#options
    const { voterId: id, voterDirectoryId: directoryId, timeoutMs, ackWhenCommitted } = request
    const endpoints = request.listeners.map(({ name, host, port }) => ({ name, host, port }))

    const refusal = this.#refusal('Add', request.clusterId, { id, directoryId })
    if (refusal !== undefined) return refusal
    if (!endpoints.some(({ name }) => name === listenerName))
      return refused(
        'INVALID_REQUEST',
        `Controller ${id} has no address for the listener ${listenerName}, which the quorum uses.`
      )

    const { leadership } = core
    const known = core.membership.membership.voters.find((voter) => voter.id === id)
    if (known !== undefined)
      return refused(
        'DUPLICATE_VOTER',
        `Controller ${id} is already a voter, with directory ${known.directoryId}: remove that one first.`
      )

    // Ask the new voter itself. The leadership may have changed during that request.
    const found = await this.#findNewVoter({ id, directoryId, endpoints })
    if ('errorCode' in found) return found
    const { voter, isAnotherNode } = found
    if (core.leadership === undefined || core.leadership !== leadership) return notLeader()

    const { kraftVersion, voters } = core.membership.membership
    if (!supports(voter, kraftVersion))
      return refused('INVALID_REQUEST', `Controller ${id} does not support kraft.version ${kraftVersion}.`)
    if ((leadership.progress({ id, directoryId })?.lastCaughtUpMs ?? -1) < 0)
      return refused(
        'REQUEST_TIMED_OUT',
        `Controller ${id} with directory ${directoryId} does not have all of the metadata log yet.`
      )
    if (isAnotherNode)
      return refused(
        'REQUEST_TIMED_OUT',
        `The leader reaches a different node at ${this.#address(voter)}: set the host name of controller ${id} in its advertised.listeners.`
      )

    const offset = this.#options.append({ kraftVersion, voters: [...voters, voter] })
    return ackWhenCommitted ? this.#committed(offset, timeoutMs > 0 ? timeoutMs : requestTimeoutMs) : DONE
  }

  async remove(request: RemoveRaftVoterRequest): Promise<Input<RemoveRaftVoterResponse>> {
    const { voterId: id, voterDirectoryId: directoryId } = request
    const refusal = this.#refusal('Remove', request.clusterId, { id, directoryId })
    if (refusal !== undefined) return refusal
    const { kraftVersion, voters } = this.#options.core.membership.membership
    const others = voters.filter((voter) => voter.id !== id || voter.directoryId !== directoryId)
    if (others.length === voters.length)
      return refused(
        'VOTER_NOT_FOUND',
        `No controller ${id} with directory ${directoryId} votes in the metadata quorum.`
      )
    if (others.length === 0)
      return refused(
        'VOTER_NOT_FOUND',
        `Controller ${id} is the only voter of the metadata quorum and cannot be removed.`
      )
    return this.#committed(this.#options.append({ kraftVersion, voters: others }), this.#options.requestTimeoutMs)
  }

  async update(request: UpdateRaftVoterRequest): Promise<Input<UpdateRaftVoterResponse>> {
    const { core, listenerName } = this.#options
    const errorCode = await this.#update(request)
    const { epoch, leaderId, endpoints } = core.leader
    const { host = '', port = 0 } = endpoints.find(({ name }) => name === listenerName) ?? {}
    return { errorCode, currentLeader: { leaderId, leaderEpoch: epoch, host, port } }
  }

  /** The reason why the quorum cannot use that kraft.version; undefined when it can. */
  upgradeObstacle(kraftVersion: number): string | undefined {
    const voters = this.#registeredVoters()
    const silent = voters.filter(({ registered }) => registered === undefined).map(({ id }) => id)
    if (silent.length > 0)
      return `The leader does not know the directories of the controllers ${silent.join(', ')} yet: each reports its own as a follower.`
    const old = voters
      .filter(({ registered }) => registered === undefined || !supports(registered, kraftVersion))
      .map(({ id }) => id)
    return old.length > 0 ? `The controllers ${old.join(', ')} do not support it.` : undefined
  }

  /** Makes the quorum dynamic: from here on the log contains the voters. */
  upgrade(kraftVersion: number): void {
    const voters = this.#registeredVoters().map(({ registered }) => registered)
    const known = voters.filter((voter) => voter !== undefined)
    assert(known.length === voters.length, 'an upgrade of kraft.version has no obstacle')
    this.#options.append({ kraftVersion, voters: known })
  }

  onHighWatermark(offset: number): void {
    const committed = this.#waiting.filter((waiting) => waiting.offset < offset)
    for (const { settle } of committed) settle(DONE)
  }

  onResigned(): void {
    this.#registered.clear()
    for (const { settle } of [...this.#waiting]) settle(notLeader())
  }

  /** The reason why no change of `voter` can begin now. */
  #refusal(what: 'Add' | 'Remove', clusterId: string | null, voter: NodeKey): Outcome | undefined {
    const { core } = this.#options
    if (clusterId !== null && this.#options.clusterId !== undefined && clusterId !== this.#options.clusterId)
      return refused('INCONSISTENT_CLUSTER_ID', `This is the cluster ${this.#options.clusterId}, not ${clusterId}.`)
    if (core.role !== 'leader') return notLeader()
    if (voter.id < 0 || voter.directoryId === ZERO_UUID)
      return refused('INVALID_REQUEST', `${what} voter request didn't include a valid voter`)
    if (this.#isChanging())
      return refused('REQUEST_TIMED_OUT', 'The last change of the voters, or of the leader, is not committed yet.')
    if (core.membership.membership.kraftVersion === 0)
      return refused(
        'UNSUPPORTED_VERSION',
        'The voters cannot be changed while kraft.version is 0, because controller.quorum.voters defines them.'
      )
    return undefined
  }

  #isChanging(): boolean {
    const { leadership, highWatermark, membership } = this.#options.core
    return (
      this.#isAsking ||
      leadership === undefined ||
      highWatermark <= Math.max(leadership.epochStartOffset, membership.offset)
    )
  }

  async #findNewVoter(given: AddressedNode): Promise<{ voter: Voter; isAnotherNode: boolean } | Outcome> {
    this.#isAsking = true
    try {
      const node = await this.#withRegisteredHosts(given)
      const versions = await this.#options.askVersions({ nodeId: node.id, endpoints: node.endpoints })
      return { voter: { ...node, ...versions }, isAnotherNode: (await this.#probe(node)) === ANOTHER_NODE }
    } catch (error) {
      return refused('REQUEST_TIMED_OUT', `Controller ${given.id} does not respond to the leader: ${errorText(error)}`)
    } finally {
      this.#isAsking = false
    }
  }

  /** For a listener without an advertised host, kafka-metadata-quorum sends `localhost` or `0.0.0.0`. */
  async #withRegisteredHosts(given: AddressedNode): Promise<AddressedNode> {
    const endpoints = given.endpoints.map(({ name, host, port }) => ({
      name,
      host: (isLocalOnly(host) && this.#options.registeredHost(given.id, name)) || host,
      port
    }))
    const node = { ...given, endpoints }
    return this.#address(node) === this.#address(given) || (await this.#probe(node)) === undefined ? node : given
  }

  #registeredVoters(): { readonly id: number; readonly registered: Voter | undefined }[] {
    const { core, node } = this.#options
    const { voters } = core.membership.membership
    const self = describeVoter(node, core.endpoints, voters)
    return voters.map(({ id }) => ({ id, registered: id === node.id ? self : this.#registered.get(id) }))
  }

  async #update(request: UpdateRaftVoterRequest): Promise<number> {
    const { core } = this.#options
    const { voterId: id, voterDirectoryId: directoryId, listeners } = request
    const { minSupportedVersion, maxSupportedVersion } = request.kRaftVersionFeature
    const endpoints = listeners.map(({ name, host, port }) => ({ name, host, port }))
    const voter = { id, directoryId, endpoints, minSupportedVersion, maxSupportedVersion }
    let errorCode = this.#updateRefusal(request, voter)
    // Other changes may proceed during the check, so that an operator can remove a voter with a wrong address.
    if (errorCode === ErrorCode.NONE && this.#hasNewAddress(voter))
      errorCode = (await this.#isReachable(voter)) ? this.#updateRefusal(request, voter) : ErrorCode.REQUEST_TIMED_OUT
    if (errorCode !== ErrorCode.NONE) return errorCode
    const { kraftVersion, voters } = core.membership.membership
    if (kraftVersion === 0) this.#registered.set(id, voter)
    else {
      const updated = updateVoter(voters, voter)
      if (updated !== undefined) this.#options.append({ kraftVersion, voters: updated })
    }
    return ErrorCode.NONE
  }

  #hasNewAddress(voter: Voter): boolean {
    const known = this.#options.core.membership.membership.voters.find(({ id }) => id === voter.id)
    return known === undefined || this.#address(known) !== this.#address(voter)
  }

  #address({ endpoints }: AddressedNode): string {
    const endpoint = endpoints.find(({ name }) => name === this.#options.listenerName)
    return `${endpoint?.host}:${endpoint?.port}`
  }

  /**
   * BeginQuorumEpoch identifies its recipient, so a different controller at the address rejects it. For `localhost`,
   * that is the leader itself.
   */
  #probe({ id, directoryId, endpoints }: AddressedNode): Promise<string | undefined> {
    const { ask, core } = this.#options
    // Only the leader of an epoch may announce it.
    if (core.role !== 'leader') return Promise.resolve('this controller no longer leads')
    const notice = { type: 'beginEpoch', epoch: core.epoch, voter: { id, directoryId } } as const
    return ask({ nodeId: id, endpoints }, notice).then(
      ({ errorCode }) => (errorCode === ErrorCode.INVALID_VOTER_KEY ? ANOTHER_NODE : undefined),
      errorText
    )
  }

  async #isReachable(voter: Voter): Promise<boolean> {
    const { world } = this.#options
    const { id } = voter
    const problem = await this.#probe(voter)
    const address = this.#address(voter)
    if (problem === undefined) this.#unreachable.delete(id)
    else if (this.#unreachable.get(id) !== address) {
      this.#unreachable.set(id, address)
      const message = `The new address ${address} of controller ${id} is not accepted into the metadata quorum: ${problem}`
      world.logger.log('ERROR', LOGGER, `${message}. Correct advertised.listeners of that controller`)
    }
    return problem === undefined
  }

  #updateRefusal({ clusterId, currentLeaderEpoch }: UpdateRaftVoterRequest, voter: Voter): number {
    const { core, listenerName } = this.#options
    if (clusterId !== null && this.#options.clusterId !== undefined && clusterId !== this.#options.clusterId)
      return ErrorCode.INCONSISTENT_CLUSTER_ID
    if (currentLeaderEpoch < core.epoch) return ErrorCode.FENCED_LEADER_EPOCH
    if (currentLeaderEpoch > core.epoch) return ErrorCode.UNKNOWN_LEADER_EPOCH
    if (core.role !== 'leader') return ErrorCode.NOT_LEADER_OR_FOLLOWER
    const { id, directoryId, endpoints } = voter
    const { kraftVersion, voters } = core.membership.membership
    const isPossible = id >= 0 && directoryId !== ZERO_UUID && endpoints.some(({ name }) => name === listenerName)
    if (!isPossible || !supports(voter, kraftVersion)) return ErrorCode.INVALID_REQUEST
    if (this.#isChanging()) return ErrorCode.REQUEST_TIMED_OUT
    return isVoter(voters, voter) ? ErrorCode.NONE : ErrorCode.VOTER_NOT_FOUND
  }

  #committed(offset: number, timeoutMs: number): Promise<Outcome> {
    return new Promise((resolve) => {
      let timer: TimerHandle | undefined
      const waiting: Waiting = {
        offset,
        settle: (outcome) => {
          timer?.cancel()
          this.#waiting = this.#waiting.filter((other) => other !== waiting)
          resolve(outcome)
        }
      }
      this.#waiting.push(waiting)
      // A quorum with one voter commits immediately.
      if (this.#options.core.highWatermark > offset) waiting.settle(DONE)
      else {
        const late = refused(
          'REQUEST_TIMED_OUT',
          'The change is written, but a majority of the new voters does not have it yet.'
        )
        timer = this.#options.world.timers.schedule(timeoutMs, () => waiting.settle(late))
      }
    })
  }
}

function supports({ minSupportedVersion, maxSupportedVersion }: KRaftVersions, kraftVersion: number): boolean {
  return minSupportedVersion <= kraftVersion && kraftVersion <= maxSupportedVersion
}

function refused(name: keyof typeof ErrorCode, errorMessage: string): Outcome {
  return { errorCode: ErrorCode[name], errorMessage }
}

function notLeader(): Outcome {
  return refused('NOT_LEADER_OR_FOLLOWER', 'This controller does not lead the metadata quorum.')
}
