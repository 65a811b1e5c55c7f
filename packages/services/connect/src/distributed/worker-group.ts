// This worker's membership in the Connect group. The leader reassigns work whenever a member joins, leaves or requests
// a rebalance.

import { formatAddress, splitAddress, withUnusableAddress } from '@odradek/base'
import type { AdminOptions } from '@odradek/client'
import { type GroupMember, type GroupRound, openGroupMember } from '@odradek/client/internal'
import type { World } from '@odradek/world'
import type { Settings } from '../settings.ts'
import { ConfigError, required } from '../settings.ts'
import { workerNumber } from '../worker-settings.ts'
import { assignEagerly, CooperativeAssignor } from './assignor.ts'
import type { ConfigSnapshot } from './config-state.ts'
import {
  type Assignment,
  CONFIG_MISMATCH,
  decodeAssignment,
  decodeWorkerState,
  encodeAssignment,
  encodeWorkerState,
  type GroupProtocol,
  parseProtocols,
  protocolNamed,
  type WorkerState
} from './group-protocol.ts'
import { type Unit, unitKey, type Work, without } from './work.ts'

export interface WorkerGroupOptions {
  readonly world: World
  /** The settings of the worker's clients. */
  readonly clients: AdminOptions
  readonly worker: Settings
  /** The URL at which other workers reach this worker's REST API. */
  readonly url: string
  readonly clientId: string
  snapshot(): ConfigSnapshot
  wake(): void
}

const NEXT_REBALANCE_MS = 200
const LOGGER = 'org.apache.kafka.connect.runtime.distributed.WorkerCoordinator'

export class WorkerGroup {
  readonly #options: WorkerGroupOptions
  readonly #protocols: readonly GroupProtocol[]
  readonly #assignor: CooperativeAssignor
  readonly #member: GroupMember
  #protocol: GroupProtocol
  #memberId = ''
  generationId = -1
  /** The assignment of the last rebalance; undefined while none is valid. */
  #assignment: Assignment | undefined
  /** The work that the group has assigned to this worker. */
  #running: Work = new Map()
  /** The URL of the worker that runs each connector or task. Only known on the leader. */
  #owners: ReadonlyMap<string, string> = new Map()

  constructor(options: WorkerGroupOptions) {
    const { world, clients, worker, clientId } = options
    const mode = worker['connect.protocol'] ?? 'sessioned'
    const protocols = parseProtocols(mode)
    if (protocols === undefined)
      throw ConfigError.forSetting({
        setting: 'connect.protocol',
        value: mode,
        problem: 'Invalid Connect protocol compatibility'
      })

    this.#options = options
    this.#protocols = protocols
    this.#protocol = protocols[0]
    this.#assignor = new CooperativeAssignor(workerNumber(worker, 'scheduled.rebalance.max.delay.ms'))

    this.#member = openGroupMember(
      world,
      { ...clients, 'client.id': clientId },
      {
        groupId: required(worker, 'group.id'),
        protocolType: 'connect',
        sessionTimeoutMs: workerNumber(worker, 'session.timeout.ms'),
        rebalanceTimeoutMs: workerNumber(worker, 'rebalance.timeout.ms'),
        heartbeatIntervalMs: workerNumber(worker, 'heartbeat.interval.ms'),
        protocols: () => this.#encodeSubscriptions(),
        assign: (round, members) => this.#assign(round, members),
        wake: options.wake
      }
    )
  }

  get needsJoin(): boolean {
    return this.#member.needsJoin
  }

  get silentMs(): number {
    return this.#member.silentMs
  }

  requestJoin(reason: string): void {
    this.#member.requestJoin(reason)
  }

  get isLeader(): boolean {
    return this.#assignment !== undefined && this.#assignment.leader === this.#memberId
  }

  /** Undefined while it is not known. */
  get leaderUrl(): string | undefined {
    const url = this.#assignment?.leaderUrl ?? ''
    return /^https?:/.test(url) ? url : undefined
  }

  /** Returns the URL of the worker that runs the connector or task. Only known on the leader. */
  findOwner(unit: Unit): string | undefined {
    return this.isLeader ? this.#owners.get(unitKey(unit)) : undefined
  }

  /** True when all work stops before the group rebalances. */
  get isEager(): boolean {
    return this.#protocol.version === 0
  }

  /** Requests between workers are signed. */
  get isSigned(): boolean {
    return this.#protocol.version >= 2
  }

  get running(): Work {
    return this.#running
  }

  /** Called after this worker has stopped all its work. */
  forget(): void {
    this.#running = new Map()
    this.#assignment = undefined
  }

  /**
   * If this resolves to undefined, the caller must stop all work, call `forget` and join again (see GroupMember.join).
   */
  async join(signal: AbortSignal): Promise<Assignment | undefined> {
    const joined = await this.#member.join(signal)
    if (joined === undefined) return undefined
    this.#protocol = protocolNamed(joined.protocol)
    this.#memberId = joined.memberId
    this.generationId = joined.generationId
    const assignment = decodeAssignment(joined.assignment)
    const { assigned, revoked } = assignment
    this.#running = this.isEager ? assigned : new Map([...without(this.#running, revoked), ...assigned])
    this.#assignment = assignment
    return assignment
  }

  async leave(): Promise<void> {
    await this.#member.leave('the worker stops', { timeoutMs: 5000 })
    this.#member.close()
  }

  #encodeSubscriptions(): { name: string; metadata: Buffer }[] {
    const state: WorkerState = {
      url: this.#options.url,
      configOffset: this.#options.snapshot().offset,
      running: this.#running
    }
    return this.#protocols.map((protocol) => ({ name: protocol.name, metadata: encodeWorkerState(protocol, state) }))
  }

  #warnIfUnreachable(workers: readonly WorkerState[]): void {
    // The workers of MirrorMaker have no REST interface.
    const addresses = workers
      .filter(({ url }) => url.includes('://'))
      .map(({ url }) => splitAddress(url.replace(/^\w+:\/\/|\/.*$/g, '')))
    for (const address of new Set(withUnusableAddress(addresses).map(formatAddress)))
      this.#options.world.logger.log(
        'WARN',
        LOGGER,
        `Workers on other machines cannot reach the worker that advertises ${address}: set listeners=http://:PORT on each worker, and rest.advertised.host.name to the name of its machine`
      )
  }

  /** Called on the leader. */
  #assign(round: GroupRound, metadata: ReadonlyMap<string, Buffer>): Map<string, Buffer> {
    const { world, snapshot } = this.#options
    const protocol = protocolNamed(round.protocol)
    const members = new Map([...metadata].map(([member, bytes]) => [member, decodeWorkerState(bytes)]))
    this.#warnIfUnreachable([...members.values()])

    const configs = snapshot()
    const configOffset = Math.max(configs.offset, ...[...members.values()].map((state) => state.configOffset))

    const nothing: Work = new Map()
    const shared = {
      error: 0,
      leader: round.memberId,
      leaderUrl: this.#options.url,
      configOffset,
      delayMs: 0,
      revoked: nothing
    }
    const send = (assignmentOf: (member: string) => Partial<Assignment>): Map<string, Buffer> =>
      new Map(
        [...members.keys()].map((member) => [
          member,
          encodeAssignment(protocol, { ...shared, assigned: nothing, ...assignmentOf(member) })
        ])
      )

    if (configs.offset < configOffset) {
      world.logger.log(
        'INFO',
        LOGGER,
        `another worker has read ${configOffset} records of the config topic, this one ${configs.offset}: it reads the missing ones`
      )
      return send(() => ({ error: CONFIG_MISMATCH }))
    }

    // The eager protocol reassigns all work. The cooperative protocol moves only what is necessary.
    if (protocol.version === 0) {
      const assignment = assignEagerly(members.keys(), configs.work())
      this.#recordOwners(members, assignment)
      return send((member) => ({ assigned: assignment.get(member) ?? nothing }))
    }

    const running = new Map([...members].map(([member, state]) => [member, state.running]))
    const { assigned, revoked, delayMs } = this.#assignor.assign({
      generationId: round.generationId,
      lastGenerationId: this.generationId,
      members: running,
      wanted: configs.work(),
      nowMs: world.clock.monotonicMs()
    })

    const whole = [...running].map(([member, work]): [string, Work] => [
      member,
      new Map([...without(work, revoked.get(member) ?? nothing), ...(assigned.get(member) ?? nothing)])
    ])
    this.#recordOwners(members, new Map(whole))

    // Revoked work is assigned in the next rebalance. Schedule it, or other members would only notice it at their next
    // heartbeat.
    const isMoving = revoked.values().some(({ size }) => size > 0)
    const nextMs = delayMs === 0 && isMoving ? NEXT_REBALANCE_MS : delayMs
    return send((member) => ({
      assigned: assigned.get(member) ?? nothing,
      revoked: revoked.get(member) ?? nothing,
      delayMs: nextMs
    }))
  }

  #recordOwners(members: ReadonlyMap<string, WorkerState>, assignment: ReadonlyMap<string, Work>): void {
    this.#owners = new Map(
      [...assignment].flatMap(([member, work]) =>
        [...work.keys()].map((key): [string, string] => [key, members.get(member)?.url ?? ''])
      )
    )
  }
}
