// Selects the group protocol. `group.protocol` decides if it is set. Otherwise KIP-848 is used if the coordinator
// supports it, and the classic protocol if not. Settings that exist only for the classic protocol also select it.
import type { ConsumerSettings } from '@odradek/config'
import { ApiKey, ErrorCode } from '@odradek/protocol'
import type { KafkaError } from '../../errors.ts'
import { coordinatorWaiter } from '../../health/cluster-waits.ts'
import type { Waiter } from '../../health/waits.ts'
import type { Cluster } from '../../network/cluster.ts'
import { invalidConfig } from '../../options.ts'
import type { ConsumerGroupMetadata } from '../types.ts'
import type { ConsumerAssignor } from './assignors/index.ts'
import { ClassicMembership } from './classic-membership.ts'
import { ConsumerMembership } from './consumer-membership.ts'
import type { LeaveOptions, Membership, MembershipHost, Subscription } from './membership.ts'
import type { StreamsApplication } from './streams-group.ts'
import { StreamsMembership } from './streams-membership.ts'

export interface MembershipInit {
  readonly cluster: Cluster
  readonly settings: ConsumerSettings
  readonly given: ReadonlySet<string>
  readonly groupId: string
  readonly assignors: readonly ConsumerAssignor[]
  readonly streamsApplication?: StreamsApplication
  readonly host: MembershipHost
}

const classicOnly = ['partition.assignment.strategy', 'session.timeout.ms', 'heartbeat.interval.ms']

export function createMembership(init: MembershipInit): Membership {
  const { settings, given, streamsApplication } = init
  if (streamsApplication !== undefined) return createStreams(init, streamsApplication)
  const protocol = settings['group.protocol'].toLowerCase()
  const classic = classicOnly.filter((name) => given.has(name))
  if (!given.has('group.protocol')) return classic.length > 0 ? createClassic(init) : new ChosenMembership(init)
  if (protocol === 'classic') {
    if (given.has('group.remote.assignor')) throw invalidConfig('group.remote.assignor is for group.protocol=consumer')
    return createClassic(init)
  }
  if (classic.length > 0)
    throw invalidConfig(
      `${classic.join(', ')} cannot be used with group.protocol=consumer, where the brokers decide on the assignment and the session timeout`
    )
  return createConsumer(init)
}

function createClassic({ cluster, settings, groupId, assignors, host }: MembershipInit): Membership {
  const { 'heartbeat.interval.ms': heartbeatMs, 'session.timeout.ms': sessionMs } = settings
  if (heartbeatMs >= sessionMs)
    throw invalidConfig(`heartbeat.interval.ms (${heartbeatMs}) must be below session.timeout.ms (${sessionMs})`)
  return new ClassicMembership({
    cluster,
    groupId,
    groupInstanceId: settings['group.instance.id'],
    rackId: settings['client.rack'],
    assignors,
    sessionTimeoutMs: settings['session.timeout.ms'],
    heartbeatIntervalMs: settings['heartbeat.interval.ms'],
    maxPollIntervalMs: settings['max.poll.interval.ms'],
    host
  })
}

function createConsumer({ cluster, settings, groupId, host }: MembershipInit): Membership {
  return new ConsumerMembership({
    cluster,
    groupId,
    groupInstanceId: settings['group.instance.id'],
    rackId: settings['client.rack'],
    serverAssignor: settings['group.remote.assignor'],
    maxPollIntervalMs: settings['max.poll.interval.ms'],
    host
  })
}

function createStreams(
  { cluster, settings, groupId, host }: MembershipInit,
  application: StreamsApplication
): Membership {
  const { 'client.rack': rackId, 'max.poll.interval.ms': maxPollIntervalMs } = settings
  return new StreamsMembership({ cluster, groupId, rackId, maxPollIntervalMs, application, host })
}

/**
 * Detects the coordinator's protocols during the first poll. A protocol that is supported but disabled
 * (group.coordinator.rebalance.protocols) is not used.
 */
class ChosenMembership implements Membership {
  readonly #init: MembershipInit
  /** Spans polls, each of which may end the detection and start it again. */
  readonly #waiter: Waiter
  #inner: Membership | undefined
  #choosing: Promise<void> | undefined
  #subscription: Subscription | undefined

  constructor(init: MembershipInit) {
    this.#init = init
    this.#waiter = coordinatorWaiter(init.cluster.work, init.groupId)
  }

  get kind(): 'classic' | 'consumer' {
    return this.#inner?.kind ?? 'classic'
  }

  get watchedTopics(): readonly string[] {
    return this.#inner?.watchedTopics ?? []
  }

  identity(): ConsumerGroupMetadata {
    const { groupId, settings } = this.#init
    return (
      this.#inner?.identity() ?? {
        groupId,
        generationId: -1,
        memberId: '',
        groupInstanceId: settings['group.instance.id']
      }
    )
  }

  subscribe(subscription: Subscription): void {
    this.#subscription = subscription
    this.#inner?.subscribe(subscription)
  }

  poll(signal: AbortSignal): Promise<void> | undefined {
    if (this.#inner !== undefined) return this.#inner.poll(signal)
    this.#choosing ??= this.#choose(signal).finally(() => {
      this.#choosing = undefined
    })
    return this.#choosing.then(() => this.#inner?.poll(signal))
  }

  onMetadata(): void {
    this.#inner?.onMetadata()
  }

  onFenced(error: KafkaError): void {
    this.#inner?.onFenced(error)
  }

  rejoin(reason: string): void {
    this.#inner?.rejoin(reason)
  }

  get hasLostPartitions(): boolean {
    return this.#inner?.hasLostPartitions ?? false
  }

  get isRejoining(): boolean {
    return this.#inner?.isRejoining ?? false
  }

  onPollTimeout(): void {
    this.#inner?.onPollTimeout()
  }

  async leave(options: LeaveOptions): Promise<void> {
    this.#waiter.end()
    await this.#inner?.leave(options)
  }

  async #choose(signal: AbortSignal): Promise<void> {
    const { cluster, groupId } = this.#init
    const hasConsumerProtocol = await cluster.retry(
      `Finding the coordinator of group ${groupId}`,
      { signal, waiter: this.#waiter },
      async (own) => {
        const nodeId = await cluster.coordinator('group', groupId, { signal: own, waiter: this.#waiter })
        const connection = await cluster.connection(nodeId, { signal: own })
        return connection.apiVersions.supports(ApiKey.CONSUMER_GROUP_HEARTBEAT)
      }
    )
    const { host } = this.#init
    const fail = (error: KafkaError): void => {
      if (this.#isRefused(error)) this.#use(createClassic(this.#init))
      else host.fail(error)
    }
    this.#use(
      hasConsumerProtocol ? createConsumer({ ...this.#init, host: { ...host, fail } }) : createClassic(this.#init)
    )
  }

  #isRefused({ errorCode }: KafkaError): boolean {
    const isJoining = this.#inner?.kind === 'consumer' && this.#inner.identity().generationId <= 0
    return isJoining && errorCode === ErrorCode.UNSUPPORTED_VERSION && this.#subscription?.regex === undefined
  }

  #use(membership: Membership): void {
    this.#waiter.end()
    this.#inner = membership
    if (this.#subscription !== undefined) membership.subscribe(this.#subscription)
    this.#init.host.wake()
  }
}
