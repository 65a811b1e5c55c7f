// Sends the requests of one member of a classic group, for any protocol type: join, sync, heartbeat and leave.
// classic-member.ts holds the state and interprets the responses. The owner supplies the protocol's payloads, and
// decides what a lost session means for its work.

import { assert } from '@odradek/base'
import {
  DescribeGroupsRequest,
  DescribeGroupsResponse,
  ErrorCode,
  HeartbeatRequest,
  HeartbeatResponse,
  JoinGroupRequest,
  JoinGroupResponse,
  LeaveGroupRequest,
  LeaveGroupResponse,
  reconnectTimeoutFields,
  SyncGroupRequest,
  SyncGroupResponse
} from '@odradek/protocol'
import type { TimerHandle } from '@odradek/world'
import { KafkaError, toKafkaError } from '../errors.ts'
import { coordinatorWaiter } from '../health/cluster-waits.ts'
import type { Waiter } from '../health/waits.ts'
import { warnAsConsumer } from '../logging.ts'
import type { Cluster } from '../network/cluster.ts'
import { backoffMs, sleep } from '../network/retry.ts'
import type { CallOptions } from '../types.ts'
import { BackgroundHeartbeat } from './background-heartbeat.ts'
import { ClassicMember, type Verdict } from './classic-member.ts'

/** The default of group.initial.rebalance.delay.ms. After this, the client checks that the coordinator still exists. */
const USUAL_JOIN_MS = 3_000

export interface ClassicSessionOptions {
  readonly cluster: Cluster
  readonly groupId: string
  readonly groupInstanceId: string | null
  readonly protocolType: string
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  readonly heartbeatIntervalMs: number
  /** How long after a poll the heartbeat thread keeps sending heartbeats for a blocked event loop. */
  readonly maxPollIntervalMs?: number
  /** Requests a session timeout above `sessionTimeoutMs` for the next join. */
  wantedSessionMs?(): number
  /** Asks the coordinator to remove the member this long after its connection has closed, unless it returns. */
  readonly reconnectTimeoutMs?: number
  /** Returns the signal that aborts heartbeats in flight. */
  closing(): AbortSignal
  /** Called after a heartbeat while the member is not stable. */
  wake(): void
  /** The coordinator has rejected a heartbeat with a non-retriable error. */
  onRefused(error: KafkaError): void
  /**
   * Called when the coordinator has not responded for a session timeout, after which it reassigns the member's work.
   */
  onSilence(): void
}

export type Assignments = readonly { readonly memberId: string; readonly assignment: Buffer }[]

/** The owner's part of joining. */
export interface JoinSteps<T> {
  /** Called before each attempt. Returning true cancels the join, because the owner must give up its work first. */
  hasLostWork(): boolean
  protocols(): readonly { readonly name: string; readonly metadata: Buffer }[]
  /** Called for every member; only the leader returns assignments. */
  assign(joined: JoinGroupResponse): Assignments | Promise<Assignments>
  finish(joined: JoinGroupResponse, assignment: Buffer): T | Promise<T>
}

/** The number of consecutive joins without a back-off, in case a coordinator always asks for another one. */
const IMMEDIATE_JOINS_MAX = 5
/** Live members rejoin after one heartbeat, and a new group waits for further members twice, each 3 s by default. */
const SLOW_JOIN_MS = 7_000
const REASON_LENGTH_MAX = 255

export class ClassicSession {
  readonly member = new ClassicMember()
  readonly target: { readonly coordinator: string; readonly type: 'group' }
  readonly backgroundHeartbeat: BackgroundHeartbeat<HeartbeatResponse> | undefined
  readonly #options: ClassicSessionOptions
  readonly #joinWaiter: Waiter
  readonly #heartbeatWaiter: Waiter
  #heartbeatTimer: TimerHandle | undefined
  #isHeartbeating = false
  #failures = 0
  #lastResponseMs = 0
  /** The session timeout of the last join. */
  #sessionMs: number
  /** Lowered when the coordinator rejects a longer session timeout. */
  #sessionMsMax: number

  constructor(options: ClassicSessionOptions) {
    this.#options = options
    this.#sessionMs = options.sessionTimeoutMs
    this.#sessionMsMax = options.rebalanceTimeoutMs
    this.target = { coordinator: options.groupId, type: 'group' }
    const { cluster, groupId, maxPollIntervalMs } = options
    this.#joinWaiter = coordinatorWaiter(cluster.work, groupId)
    this.#heartbeatWaiter = coordinatorWaiter(cluster.work, groupId)
    if (maxPollIntervalMs === undefined) return
    // Errors can be ignored here, because the event loop's next heartbeat gets the same error.
    const onResponse = (response: HeartbeatResponse | undefined): void => {
      if (response?.errorCode === ErrorCode.NONE || response?.errorCode === ErrorCode.REBALANCE_IN_PROGRESS)
        this.#onResponse()
    }
    this.backgroundHeartbeat = new BackgroundHeartbeat({
      cluster,
      groupId,
      maxPollIntervalMs,
      response: HeartbeatResponse,
      onResponse
    })
  }

  /** The time since the coordinator last responded to this member. It is meaningful only after the first join. */
  get silentMs(): number {
    this.backgroundHeartbeat?.receive()
    return this.#now() - this.#lastResponseMs
  }

  get isSilent(): boolean {
    return this.silentMs > this.#sessionMs
  }

  /**
   * Retries until the group has an assignment for this member. Resolves to undefined if `hasLostWork` returns true, and
   * rejects if the coordinator rejects the member.
   */
  async join<T>(steps: JoinSteps<T>, signal: AbortSignal): Promise<T | undefined> {
    try {
      return await this.#join(steps, signal)
    } finally {
      this.#joinWaiter.end()
    }
  }

  async #join<T>(steps: JoinSteps<T>, signal: AbortSignal): Promise<T | undefined> {
    const { cluster } = this.#options
    for (let failures = 0, prompt = 0; ;) {
      signal.throwIfAborted()
      if (steps.hasLostWork()) return undefined
      try {
        const outcome = await this.#joinOnce(steps, signal)
        if ('joined' in outcome) return outcome.joined
        if (outcome.kind === 'fatal') throw outcome.error
        if (outcome.kind === 'retry' && outcome.isSoon && ++prompt <= IMMEDIATE_JOINS_MAX) continue
      } catch (error) {
        if (signal.aborted) throw error
        const failure = toKafkaError(error)
        this.member.phase = 'unjoined'
        if (failure.fatal) throw failure
        cluster.noticeError(this.target, failure)
        this.#joinWaiter.report(failure)
      }
      await sleep(cluster.world, backoffMs(cluster.backoff, failures++, cluster.world), signal)
    }
  }

  stopHeartbeats(): void {
    this.#heartbeatTimer?.cancel()
    this.#heartbeatTimer = undefined
    this.#heartbeatWaiter.end()
  }

  async sendLeave(memberId: string, reason: string, options: CallOptions): Promise<void> {
    assert(memberId !== '', 'only a member with an id can leave')
    const { cluster, groupId, groupInstanceId } = this.#options
    const members = [{ memberId, groupInstanceId, reason: reason.slice(0, REASON_LENGTH_MAX) }]
    const body = (version: number) => (version < 3 ? { groupId, memberId } : { groupId, members })
    await cluster.call(this.target, LeaveGroupRequest, LeaveGroupResponse, body, options)
  }

  /** A slow broker or a long initial delay also slows a join, so the coordinator is asked for the members. */
  async #warnOfSlowJoin(): Promise<void> {
    const { cluster, groupId, sessionTimeoutMs } = this.#options
    // An unreachable broker is reported by a separate warning.
    if (cluster.obstacle !== undefined) return

    // The join blocks the coordinator's connection, so this request uses the broker's other one.
    const node = await cluster.coordinator('group', groupId)
    const { groups } = await cluster.attempt({ node }, DescribeGroupsRequest, DescribeGroupsResponse, {
      groups: [groupId]
    })
    if (this.member.phase !== 'joining' || !groups.some(({ members }) => members.length > 1)) return

    const message = `The group ${groupId} waits for another member to rejoin. A member that ended without close() is awaited until its session times out (session.timeout.ms, here ${sessionTimeoutMs})`
    warnAsConsumer(cluster, message)
  }

  async #joinOnce<T>(steps: JoinSteps<T>, signal: AbortSignal): Promise<{ joined: T } | Verdict> {
    const { cluster, groupId, groupInstanceId, protocolType, sessionTimeoutMs, rebalanceTimeoutMs } = this.#options
    const { member, target } = this
    const bounds = {
      signal,
      requestTimeoutMs: Math.max(cluster.requestTimeoutMs, rebalanceTimeoutMs + 5000),
      waitMs: USUAL_JOIN_MS
    }
    this.stopHeartbeats()
    member.phase = 'joining'

    const wantedMs = Math.ceil(Math.min(this.#options.wantedSessionMs?.() || 0, this.#sessionMsMax))
    this.#sessionMs = Math.max(sessionTimeoutMs, wantedMs)
    const join = {
      groupId,
      sessionTimeoutMs: this.#sessionMs,
      rebalanceTimeoutMs,
      memberId: member.memberId,
      groupInstanceId,
      protocolType,
      protocols: steps.protocols(),
      reason: member.reason.slice(0, REASON_LENGTH_MAX),
      ...this.#extensions
    }

    const slow = cluster.world.timers.schedule(SLOW_JOIN_MS, () => void this.#warnOfSlowJoin().catch(() => {}))
    const joined = await cluster
      .attempt(target, JoinGroupRequest, JoinGroupResponse, join, bounds)
      .finally(() => slow.cancel())

    // The coordinator rejects the longer session timeout, so the next join requests a shorter one.
    if (joined.errorCode === ErrorCode.INVALID_SESSION_TIMEOUT && this.#sessionMs > sessionTimeoutMs) {
      this.#sessionMsMax = this.#sessionMs * 0.75
      return { kind: 'retry', isSoon: true }
    }

    const joinVerdict = member.onJoin(joined.errorCode, joined)
    if (joinVerdict.kind !== 'ok') return this.#noticed(joined.errorCode, joinVerdict, this.#joinWaiter)

    // Heartbeats start with the join, because an assignment may take long.
    this.#onResponse()
    this.#armHeartbeat(this.#options.heartbeatIntervalMs)
    this.#updateBackgroundHeartbeat()

    // The group's leader computes all assignments, and SyncGroup distributes them to the members.
    const { generationId, memberId, protocolName } = joined
    const assignments = await steps.assign(joined)
    const sync = { groupId, generationId, memberId, groupInstanceId, protocolType, protocolName, assignments }
    const synced = await cluster.attempt(target, SyncGroupRequest, SyncGroupResponse, sync, bounds)
    // A heartbeat has found meanwhile that this generation is over.
    if (member.generationId !== generationId) return { kind: 'retry', isSoon: true }
    const syncVerdict = member.onSync(synced.errorCode)
    if (syncVerdict.kind !== 'ok') return this.#noticed(synced.errorCode, syncVerdict, this.#joinWaiter)

    this.#onResponse()
    return { joined: await steps.finish(joined, synced.assignment) }
  }

  #armHeartbeat(delayMs: number): void {
    this.#heartbeatTimer?.cancel()
    this.#heartbeatTimer = this.#options.cluster.world.timers.schedule(delayMs, () => void this.#heartbeat())
  }

  async #heartbeat(): Promise<void> {
    const { cluster, groupId, groupInstanceId, heartbeatIntervalMs, sessionTimeoutMs } = this.#options
    const { member, target } = this
    const { memberId, generationId } = member
    if (this.#isHeartbeating || !member.isMember) return
    this.#isHeartbeating = true

    const signal = this.#options.closing()
    let delayMs = heartbeatIntervalMs
    try {
      const body = { groupId, memberId, generationId, groupInstanceId, ...this.#extensions }
      const bounds = { signal, requestTimeoutMs: sessionTimeoutMs }
      const { errorCode } = await cluster.attempt(target, HeartbeatRequest, HeartbeatResponse, body, bounds)
      this.#onResponse()
      const verdict = this.#noticed(errorCode, member.onHeartbeat(errorCode, generationId), this.#heartbeatWaiter)
      if (verdict.kind === 'fatal') this.#options.onRefused(verdict.error)
      if (verdict.kind === 'retry') delayMs = cluster.backoff.initialMs
    } catch (error) {
      if (signal.aborted) return this.#heartbeatWaiter.end()
      this.#heartbeatWaiter.report(error)
      delayMs = Math.min(heartbeatIntervalMs, backoffMs(cluster.backoff, this.#failures++, cluster.world))
      if (this.isSilent && member.generationId === generationId) this.#options.onSilence()
    } finally {
      this.#isHeartbeating = false
    }

    this.#updateBackgroundHeartbeat()
    if (member.phase !== 'stable') this.#options.wake()
    if (member.isMember && this.#heartbeatTimer !== undefined) this.#armHeartbeat(delayMs)
    else this.#heartbeatWaiter.end()
  }

  #updateBackgroundHeartbeat(): void {
    const { groupId, groupInstanceId, heartbeatIntervalMs } = this.#options
    const { memberId, generationId, isMember } = this.member
    const intervalMs = Math.min(heartbeatIntervalMs, this.#sessionMs / 3)
    if (!isMember) this.backgroundHeartbeat?.withdraw()
    else
      this.backgroundHeartbeat?.update(
        HeartbeatRequest,
        { groupId, memberId, generationId, groupInstanceId, ...this.#extensions },
        intervalMs
      )
  }

  get #extensions(): { unknownTaggedFields?: ReturnType<typeof reconnectTimeoutFields> } {
    const { reconnectTimeoutMs } = this.#options
    return reconnectTimeoutMs === undefined ? {} : { unknownTaggedFields: reconnectTimeoutFields(reconnectTimeoutMs) }
  }

  #noticed(errorCode: number, verdict: Verdict, waiter: Waiter): Verdict {
    const error = errorCode === ErrorCode.NONE ? undefined : new KafkaError(errorCode)
    if (error !== undefined) this.#options.cluster.noticeError(this.target, error)
    // The errors of a rebalance come from a working coordinator.
    if (verdict.kind === 'retry' && !verdict.isSoon) waiter.report(error)
    else waiter.end()
    return verdict
  }

  #onResponse(): void {
    this.#lastResponseMs = this.#now()
    this.#failures = 0
  }

  #now(): number {
    return this.#options.cluster.world.clock.monotonicMs()
  }
}
