// Keeps this controller's own entry among the voters up to date (KIP-853). A follower reports its endpoints and
// supported versions to the leader whenever the voters differ from them. A controller that is not a voter joins the
// quorum if controller.quorum.auto.join.enable is set, and first removes its entry with the id of an older disk;
// otherwise it tells the operator how to do that.
//
// A leader announces its own address without verification. A controller whose advertised address does not work
// therefore keeps the one that the quorum has for it, as long as that one works.
import { withUnusableAddress } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import type { TimerHandle, World } from '@odradek/world'
import type { Peers } from './peers.ts'
import type { RaftCore } from './raft-core.ts'
import type { Destination } from './raft-events.ts'
import { describeVoter, isVoter, type NodeKey, updateVoter, type Voter, type VoterEndpoint } from './voter-set.ts'

const LOGGER = 'org.apache.kafka.raft.KafkaRaftClient'
/** A leader also refuses an update while another change is not committed. */
const REFUSALS_MAX = 3
/** A node that is still replicating the log sees earlier voters for a while. */
const OBSERVER_CHECKS = 3

export interface OwnVoterOptions {
  readonly world: World
  readonly core: RaftCore
  readonly peers: Peers
  readonly node: NodeKey
  readonly endpoints: readonly VoterEndpoint[]
  readonly joinsQuorum: boolean
  /** The time between two checks covers a few fetches, so that this node has the newest records of the quorum. */
  readonly intervalMs: number
  /** This node uses these endpoints from now on, in place of the advertised ones. */
  readonly onEndpoints: (endpoints: readonly VoterEndpoint[]) => void
}

export class OwnVoter {
  readonly #options: OwnVoterOptions
  #self: Voter
  #timer: TimerHandle | undefined
  /**
   * The epoch whose leader has received this voter's details. With `kraft.version` 0, the log does not contain them, so
   * each new leader needs them again.
   */
  #reportedEpoch = -1
  #isReachable = false
  #isProbing = false
  #isClosed = false
  /** The number of consecutive updates that the leader has not accepted in time. */
  #refusals = 0
  #checksAsObserver = 0

  constructor(options: OwnVoterOptions) {
    this.#options = options
    this.#self = describeVoter(options.node, options.endpoints, [])
  }

  start(): void {
    void this.#checkAddress()
    this.#timer = this.#options.world.timers.schedule(this.#options.intervalMs, () => {
      const { leaderId, endpoints } = this.#options.core.leader
      const isFollowing = leaderId >= 0 && leaderId !== this.#self.id
      if (isFollowing && !this.#isProbing) this.#report({ nodeId: leaderId, endpoints })
      if (isFollowing) this.#explainObserver()
      this.start()
    })
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  async #checkAddress(): Promise<void> {
    const { core, peers, node, world, onEndpoints } = this.#options
    const { voters } = core.membership.membership
    const known = voters.find((voter) => isVoter([voter], node))
    const isRefused = this.#refusals >= REFUSALS_MAX
    if (known === undefined || voters.length === 1 || this.#isProbing || (this.#isReachable && !isRefused)) return

    const [advertised, recorded] = [this.#self, known].map(({ endpoints }) => peers.formatAddress(endpoints))
    if (advertised === recorded) return
    // This node reaches itself at `localhost`, but voters on other machines do not.
    const addresses = voters.flatMap(({ id, endpoints }) => peers.findEndpoint({ nodeId: id, endpoints }) ?? [])
    if (withUnusableAddress(addresses).some((address) => known.endpoints.includes(address))) return

    this.#isProbing = true
    // Try the recorded address first: a response shows that this node is already listening.
    const isRecordedReachable = await this.#reaches(known)
    this.#isReachable = await this.#reaches(this.#self)
    this.#isProbing = false
    this.#refusals = 0
    if (this.#isClosed || !isRecordedReachable || (this.#isReachable && !isRefused)) return

    this.#self = { ...this.#self, endpoints: known.endpoints }
    onEndpoints(known.endpoints)
    const message = `This controller cannot be reached at its advertised address ${advertised}, so it keeps ${recorded} in the metadata quorum`
    world.logger.log('ERROR', LOGGER, `${message}. Correct advertised.listeners and restart it`)
  }

  #reaches({ id, endpoints }: Voter): Promise<boolean> {
    if (this.#isClosed) return Promise.resolve(false)
    return this.#options.peers.kraftVersions({ nodeId: id, endpoints }).then(
      () => true,
      () => false
    )
  }

  #explainObserver(): void {
    const { core, joinsQuorum, world, node } = this.#options
    const { kraftVersion, voters } = core.membership.membership
    const isWaiting = !core.isVoter && !joinsQuorum && kraftVersion > 0 && voters.length > 0
    this.#checksAsObserver = isWaiting ? this.#checksAsObserver + 1 : 0
    if (this.#checksAsObserver !== OBSERVER_CHECKS) return

    const before = voters.find(({ id }) => id === node.id)
    const add =
      'kafka-metadata-quorum --bootstrap-server BROKER --command-config PROPERTIES_OF_THIS_NODE add-controller'
    if (before === undefined) {
      world.logger.log(
        'INFO',
        LOGGER,
        `This controller is an observer and does not vote. To make it a voter, run ${add}`
      )
      return
    }

    const remove = `kafka-metadata-quorum --bootstrap-server BROKER remove-controller --controller-id ${node.id} --controller-directory-id ${before.directoryId}`
    world.logger.log(
      'ERROR',
      LOGGER,
      `This controller is only an observer: the quorum knows controller ${node.id} with directory ${before.directoryId}, and this disk has ${node.directoryId}. ` +
        `The quorum has one fewer working voter. If the old disk is lost, run ${remove}, and then ${add}`
    )
  }

  #report(leader: Destination): void {
    const { world } = this.#options
    this.#request(leader)?.then(
      (errorCode) => {
        if (errorCode !== ErrorCode.NONE)
          world.logger.log('DEBUG', LOGGER, `The leader refuses this voter for now (error ${errorCode})`)
      },
      (error: unknown) => world.logger.log('DEBUG', LOGGER, 'The leader could not be notified of this voter', error)
    )
  }

  /** Asks the leader for the change that this node needs; undefined when none is needed. */
  #request(leader: Destination): Promise<number> | undefined {
    const { core, peers, joinsQuorum } = this.#options
    const { kraftVersion, voters } = core.membership.membership
    const self = this.#self
    if (core.isVoter) {
      if (kraftVersion === 0 ? this.#reportedEpoch === core.epoch : updateVoter(voters, self) === undefined)
        return undefined
      const { epoch } = core
      // A leader that waits for an unreachable address may not respond in time.
      const updated = peers.updateVoter(leader, epoch, self).catch(() => ErrorCode.REQUEST_TIMED_OUT)
      return updated.then((errorCode) => {
        if (errorCode === ErrorCode.NONE) this.#reportedEpoch = epoch
        this.#refusals = errorCode === ErrorCode.REQUEST_TIMED_OUT ? this.#refusals + 1 : 0
        return errorCode
      })
    }
    if (!joinsQuorum || kraftVersion === 0) return undefined
    const before = voters.find(({ id }) => id === self.id)
    return before === undefined ? peers.addVoter(leader, self) : peers.removeVoter(leader, before)
  }
}
