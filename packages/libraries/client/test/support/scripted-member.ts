// A membership on scripted brokers, with a host that records its calls and a heartbeat thread that the test plays.
import type { TestContext } from 'node:test'
import { type ConsumerSettings, consumerConfigDefinitions } from '@odradek/config'
import { type ApiInfo, apiKeys, decodeRequestHeader, encodeResponseFrame } from '@odradek/protocol'
import type { ConnectOptions, StandInHeartbeat, StandInListener } from '@odradek/world'
import { resolveAssignors } from '../../src/consumer/group/assignors/index.ts'
import { createMembership } from '../../src/consumer/group/create-membership.ts'
import type { ConsumerOptions, TopicPartition } from '../../src/index.ts'
import type { ClusterOptions } from '../../src/network/cluster.ts'
import { resolveOptions } from '../../src/options.ts'
import { ScriptedBrokers, watch } from './scripted-brokers.ts'

export class ScriptedThread {
  isSending = false
  isOpen = false
  allowedUntilMs = 0
  listener!: StandInListener
  heartbeat: StandInHeartbeat | undefined
  readonly routes: ConnectOptions[] = []
  /** Routes and connections wait for this. */
  prepared: Promise<void> | undefined
  keptSockets = 0
  readonly #brokers: ScriptedBrokers
  readonly #frames: (Buffer | undefined)[] = []

  constructor(brokers: ScriptedBrokers) {
    this.#brokers = brokers
    const open = (listener: StandInListener) => Object.assign(this, { listener, isOpen: true })
    Object.assign(brokers.world, { heartbeatThread: { open } })
  }

  /** The heartbeat that the thread would send. */
  get body(): Record<string, unknown> | undefined {
    if (this.heartbeat === undefined) return undefined
    const { api, frame, header } = this.#request()
    return api.request.decodeAt(frame, header.bodyOffset, header.apiVersion).value as never
  }

  /** The event loop learns of this response at the next `receive`. Undefined is a lost one. */
  got(response: object | undefined): void {
    const { api, header } = this.#request()
    this.#frames.push(response && Buffer.concat(encodeResponseFrame(api.response, header, response)).subarray(4))
  }

  receive(): void {
    for (const frame of this.#frames.splice(0)) this.listener.onResponse(frame)
  }

  async setRoute(route: ConnectOptions): Promise<void> {
    this.routes.push(route)
    await this.prepared
  }

  async connect(route: ConnectOptions) {
    await this.setRoute(route)
    return { keep: () => this.keptSockets++ }
  }

  setHeartbeat(heartbeat: StandInHeartbeat | undefined): void {
    this.heartbeat = heartbeat
  }

  allowFor(durationMs: number): void {
    this.allowedUntilMs = this.#brokers.clock.monotonicMs() + durationMs
  }

  close(): void {
    this.isOpen = false
  }

  #request() {
    const frame = (this.heartbeat as StandInHeartbeat).frame.subarray(4)
    const header = decodeRequestHeader(frame)
    return { frame, header, api: apiKeys.get(header.apiKey) as ApiInfo }
  }
}

export const TLS = { security: { tls: async () => ({}) } }

export function scriptedMember(
  t: TestContext,
  { streamsApplication, ...options }: ConsumerOptions,
  network?: Partial<ClusterOptions>
) {
  const brokers = new ScriptedBrokers(t)
  const thread = new ScriptedThread(brokers)
  const cluster = brokers.cluster(network)
  const events: string[] = []
  let owned: TopicPartition[] = []
  let isWoken = false
  /** Each runs inside the call of its name. */
  const listeners: Record<string, (() => unknown) | undefined> = {}
  const change = (name: string) => async (partitions: readonly TopicPartition[]) => {
    await listeners[name]?.()
    // A caller that does not await this goes on too early.
    for (let turn = 0; turn < 20; turn++) await undefined
    const numbers = partitions.map(({ partition }) => partition)
    owned =
      name === 'assign' ? [...owned, ...partitions] : owned.filter(({ partition }) => !numbers.includes(partition))
    if (partitions.length > 0) events.push(`${name} ${numbers}`)
  }
  const resolved = resolveOptions<ConsumerSettings>('consumer', consumerConfigDefinitions, options)
  const member = createMembership({
    ...resolved,
    cluster,
    groupId: 'g',
    streamsApplication,
    assignors: resolveAssignors(resolved.settings['partition.assignment.strategy']),
    host: {
      assigned: () => owned,
      assign: change('assign'),
      revoke: change('revoke'),
      lose: change('lose'),
      wake: () => (isWoken = true),
      fail: ({ code }) => events.push(code)
    }
  })
  member.subscribe({ topics: ['a'] })
  const { signal } = new AbortController()
  return {
    brokers,
    cluster,
    thread,
    member,
    listeners,
    signal,
    /** Since the last poll. */
    isWoken: () => isWoken,
    /** Since the last call. */
    events: () => events.splice(0).join('; '),
    async poll(own = signal) {
      isWoken = false
      const polled = watch(member.poll(own))
      await brokers.advance(0)
      return polled
    }
  }
}
