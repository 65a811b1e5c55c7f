// Prevents the controller from moving replicas back to brokers that a task drains. Continuous balancing would refill
// any such broker, and healing would refill a broker that is the last one in its rack or machine.
import { BRIEFLY } from '../briefly.ts'
import { Refusal } from '../refusal.ts'
import { brokerOverrideValue, readBrokers, setOrDelete, withoutTimedOut } from './layout.ts'
import { findCrowdedMoves, type Target } from './sharing.ts'
import { ignoring, type TaskClients } from './task.ts'

export interface Cordon {
  readonly brokerIds: readonly number[]
  set(): Promise<void>
  /** Restores the brokers' previous setting. */
  lift(): Promise<void>
}

const CORDONED = 'cordoned.log.dirs'
const BALANCES = 'odradek.balance.enable'
const HEALS_AFTER = 'odradek.heal.after.ms'
const SPREADS = 'odradek.heal.spread.enable'
/** metadata.version 4.3-IV0 */
const CORDONS_LEVEL = 30

interface DrainOptions {
  isLeaving(brokerId: number): boolean
  /** All partitions after the task, because healing also spreads partitions that the task does not move. */
  readonly targets: readonly Target[]
  /** The brokers keep running after the task. */
  readonly isLasting: boolean
  /** After the task, topics that follow the number of machines would take another replica. */
  readonly hasGrowingTopics?: boolean
}

const brokerResource = (id: number) => ({ type: 'BROKER' as const, name: String(id) })

export const liftCordonCommand = (brokerId: number | string): string =>
  `kafka-configs --alter --broker ${brokerId} --delete-config ${CORDONED}`

/** Undefined when the controller would leave the brokers empty after the moves. */
export async function planCordon(
  { admin }: TaskClients,
  { isLeaving, targets, isLasting, hasGrowingTopics }: DrainOptions
): Promise<Cordon | undefined> {
  const findRunning = async () => (await admin.describeCluster()).nodes.map(({ id }) => id)
  const [brokers, running] = await Promise.all([readBrokers(admin), findRunning()])
  const crowdsReplicas = findCrowdedMoves(targets, brokers).size > 0

  // A broker that is down may come back, unless it is removed. The other brokers' settings show if it would be
  // refilled.
  const leaving = brokers.map(({ id }) => id).filter((id) => isLasting && isLeaving(id))
  const asked = running.filter((id) => isLasting || isLeaving(id)).map(brokerResource)
  const described = admin.describeConfigs(asked, { names: [CORDONED, BALANCES, HEALS_AFTER, SPREADS], ...BRIEFLY })

  const earlier = new Map<number, string>()
  for (const { name, entries } of withoutTimedOut(await described.outcomes())) {
    const balances = entries.get(BALANCES)?.value === 'true'
    const heals = Number(entries.get(HEALS_AFTER)?.value ?? -1) >= 0
    const spreads = heals && entries.get(SPREADS)?.value !== 'false'
    if (!balances && !hasGrowingTopics && !(spreads && crowdsReplicas)) continue

    if (isLeaving(Number(name))) earlier.set(Number(name), brokerOverrideValue(entries.get(CORDONED)))
    for (const id of leaving) earlier.set(id, earlier.get(id) ?? '')
  }
  if (earlier.size === 0) return undefined

  const { finalizedFeatures } = await admin.describeFeatures()
  const level = finalizedFeatures.get('metadata.version')?.maxVersionLevel ?? CORDONS_LEVEL
  if (level < CORDONS_LEVEL) {
    // Balancing leaves a moved partition alone for longer than a removal takes. Spreading has no such cooldown.
    if (!isLasting && !crowdsReplicas) return undefined
    throw new Refusal(
      'CONFLICT',
      `The controller would move replicas back to broker ${[...earlier.keys()].join(', ')}, because a metadata.version before 4.3 has no cordons. ` +
        `Upgrade it with kafka-features, or first run: kafka-configs --alter --broker-defaults --add-config ${HEALS_AFTER}=-1,${BALANCES}=false`
    )
  }

  const change = async (value?: string): Promise<void> => {
    const changes = (await findRunning())
      .filter((id) => earlier.has(id))
      .map((id) => ({ ...brokerResource(id), ops: [setOrDelete(CORDONED, value ?? earlier.get(id))] }))
    const { errors } = await admin.incrementalAlterConfigs(changes, BRIEFLY).outcomes()
    // A broker that has just died must not stop the task.
    for (const error of errors.values()) ignoring('REQUEST_TIMED_OUT')(error)
    if (!isLasting || value === undefined) return

    const hasCordon = (id: number) => changes.some(({ name }) => name === String(id)) && !errors.has(`BROKER:${id}`)
    const missed = [...earlier.keys()].filter((id) => !hasCordon(id))
    const cordons = missed.map((id) => ({ ...brokerResource(id), ops: [setOrDelete(CORDONED, value)] }))
    if (cordons.length > 0) await admin.incrementalAlterConfigs(cordons, { throughAnyBroker: true })
  }
  return { brokerIds: [...earlier.keys()], set: () => change('*'), lift: () => change() }
}
