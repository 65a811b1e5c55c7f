// Throttles the running moves with Kafka's replication throttle, so that it also works on Apache Kafka. The traffic of
// a throttled replica counts even when it is in sync, so the replica lists are derived from the running reassignments.
//
// An Odradek broker saves its previous rates in a setting, so the controller can remove the throttle of a killed task.

import { topicPartitionKey } from '@odradek/base'
import type { Admin } from '@odradek/client'
import { CommandSetting } from '@odradek/protocol'
import { BRIEFLY } from '../briefly.ts'
import { EXTENSIONS_ENTRY, parseExtensions } from '../cluster/extensions.ts'
import { brokerOverrideValue, setOrDelete, withoutDeleted, withoutTimedOut } from './layout.ts'
import type { Move } from './task.ts'

const RATES = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate']
const LISTS = ['leader.replication.throttled.replicas', 'follower.replication.throttled.replicas']
const EARLIER_RATES = CommandSetting.EARLIER_RATES

export class Throttle {
  readonly #admin: Admin
  readonly #rate: number | undefined
  /** The previous rates of each broker on which the throttle was set, by broker id. */
  readonly #earlierRates = new Map<string, string>()
  #moves: readonly Move[] = []

  /** Does nothing without a rate. */
  constructor(admin: Admin, bytesPerSecond: number | undefined) {
    this.#admin = admin
    this.#rate = bytesPerSecond
  }

  async limit(moves: readonly Move[]): Promise<void> {
    const changed = [...new Set(moves).symmetricDifference(new Set(this.#moves))]
    if (this.#rate === undefined || changed.length === 0) return
    this.#moves = [...moves]

    // The controller finds a killed task's replica lists only through the saved rates, so save those first.
    if (moves.length > 0 && this.#earlierRates.size === 0) await this.#setRates(String(this.#rate))
    await this.#setLists(new Set(changed.map(({ topic }) => topic)))
    if (moves.length > 0) await this.#setRates(String(this.#rate))
  }

  /** Also removes a throttle that an interrupted task left behind. The rates are kept while any throttled move runs. */
  async remove(): Promise<void> {
    if (this.#rate === undefined) return
    await this.limit([])
    const all = await this.#readLists((await this.#admin.listTopics({ listInternal: true })).keys())
    const listing = all.filter(({ lists }) => lists.some((list) => list !== '' && list !== '*'))
    if (await this.#setLists(listing.map(({ name }) => name))) return
    const changes = (await this.#readBrokers()).flatMap(({ name, entries }) => {
      const rates = (this.#earlierRates.get(name) ?? entries.get(EARLIER_RATES)?.value)?.split(',')
      if (rates === undefined) return []
      return { name, ops: [...RATES.map((rate, side) => setOrDelete(rate, rates[side])), setOrDelete(EARLIER_RATES)] }
    })
    await this.#alterBrokers(changes)
  }

  async #readLists(topics: Iterable<string>) {
    const resources = Array.from(topics, (name) => ({ type: 'TOPIC' as const, name }))
    const described = withoutDeleted(await this.#admin.describeConfigs(resources, { names: LISTS }).outcomes())
    return described.map(({ name, entries }) => ({ name, lists: LISTS.map((list) => entries.get(list)?.value ?? '') }))
  }

  /** Keeps an operator's `*`, and the entries of other running moves. True when any entry is left. */
  async #setLists(topics: Iterable<string>): Promise<boolean> {
    const described = await this.#readLists(topics)
    const running = await this.#admin.listPartitionReassignments()
    const ownEntries = ({ topic, partition, from, to }: Move, side: number): string[] => {
      const { replicas = [], addingReplicas = [] } = running.get(topicPartitionKey({ topic, partition })) ?? {}
      const added = [...addingReplicas, ...to.filter((id) => !from.includes(id))]
      return (side === 0 ? [...replicas, ...from, ...added] : added).map((id) => `${partition}:${id}`)
    }
    const changes = described.map(({ name: topic, lists }) => {
      const isMoving = (entry: string) =>
        running.has(topicPartitionKey({ topic, partition: Number.parseInt(entry, 10) }))
      const ops = lists.flatMap((list, side) => {
        const own = this.#moves.filter((move) => move.topic === topic).flatMap((move) => ownEntries(move, side))
        const entries = new Set([...list.split(',').filter(isMoving), ...own])
        return list === '*' ? [] : setOrDelete(LISTS[side], [...entries].join())
      })
      return { type: 'TOPIC' as const, name: topic, ops }
    })
    withoutDeleted(await this.#admin.incrementalAlterConfigs(changes.filter(({ ops }) => ops.length > 0)).outcomes())
    return changes.some(({ ops }) => ops.some((op) => 'value' in op))
  }

  /** A rate that an operator changes during the task is kept until the task finishes. A removed rate is set again. */
  async #setRates(rate: string): Promise<void> {
    const lacking = (await this.#readBrokers()).filter(
      ({ name, entries }) => !this.#earlierRates.has(name) || brokerOverrideValue(entries.get(RATES[0])) === ''
    )
    const changes = lacking.map(({ name, entries }) => {
      const earlier =
        entries.get(EARLIER_RATES)?.value ?? RATES.map((one) => brokerOverrideValue(entries.get(one))).join()
      this.#earlierRates.set(name, earlier)
      const kept = parseExtensions({ entries }).has(EARLIER_RATES) ? [setOrDelete(EARLIER_RATES, earlier)] : []
      return { name, ops: [...RATES.map((one) => setOrDelete(one, rate)), ...kept] }
    })
    await this.#alterBrokers(changes)
  }

  async #readBrokers() {
    const { nodes } = await this.#admin.describeCluster()
    const resources = nodes.map(({ id }) => ({ type: 'BROKER' as const, name: String(id) }))
    const options = { names: [...RATES, EARLIER_RATES, EXTENSIONS_ENTRY], ...BRIEFLY }
    return withoutTimedOut(await this.#admin.describeConfigs(resources, options).outcomes())
  }

  async #alterBrokers(changes: readonly { name: string; ops: ReturnType<typeof setOrDelete>[] }[]): Promise<void> {
    const resources = changes.map((change) => ({ type: 'BROKER' as const, ...change }))
    withoutTimedOut(await this.#admin.incrementalAlterConfigs(resources, BRIEFLY).outcomes())
  }
}
