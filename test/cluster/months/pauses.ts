// The pauses, and the faults around them. Each begins with all replicas in sync, and ends with all nodes running.
import type { SimServer } from '../sim-cluster.ts'
import { catchUpSlowly, leadFromNewReplica } from './copies.ts'
import { writeRecords } from './records.ts'
import type { Scenario } from './scenario.ts'

/** Compaction needs several rounds to remove a tombstone: each must roll a segment, and the last must be late. */
async function workAndIdle(scenario: Scenario, rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    await writeRecords(scenario)
    await scenario.work(2)
    await scenario.idle()
  }
}

export function beIdle(scenario: Scenario): Promise<void> {
  return workAndIdle(scenario, 2)
}

/** The first work after a pause meets the failure of a leader. */
export async function failAfterIdling(scenario: Scenario): Promise<void> {
  const { random, cluster } = scenario
  await scenario.idle()
  const leader = await scenario.leader(random.pick([...cluster.image.topics()]).name)
  const failing = scenario.sleep(random.below(30)).then(() => scenario.restart(leader))
  await Promise.all([scenario.work(2), failing])
}

/** Returns the function that brings the broker back. */
async function takeAway(scenario: Scenario, broker: SimServer): Promise<() => Promise<void> | void> {
  const { random, sim } = scenario
  const how = random.pick(['shutdown', 'shutdown', 'kill', 'power loss', 'suspension', 'isolation'] as const)
  if (how !== 'suspension' && how !== 'isolation') {
    await scenario.stop(broker, how)
    return () => scenario.start(broker)
  }

  scenario.note(`${how} of ${broker.node.name}`)
  if (how === 'suspension') broker.node.suspend()
  else sim.network.isolate(broker.node.name)
  await scenario.until('the broker is fenced', () => scenario.cluster.image.brokers.get(broker.id)?.fenced === true)
  return () => {
    scenario.note(`end of the ${how}`)
    broker.node.resume()
    sim.network.heal()
  }
}

export async function stopOneBroker(scenario: Scenario): Promise<void> {
  const { random, cluster } = scenario
  const topic = random.pick(['compacted', random.pick(scenario.topics)])
  const broker = cluster.brokers[random.pick(scenario.partition(topic).replicas) - 1]
  await scenario.work(2)
  const bringBack = await takeAway(scenario, broker)
  await workAndIdle(scenario, random.between(2, 4))
  if (random.chance(0.3)) await leadFromNewReplica(scenario, topic)

  const ending = random.pick(['plain', 'throttle', 'throttle', 'crash', 'crash', 'restart of the leader'] as const)
  if (ending === 'throttle') return catchUpSlowly(scenario, topic, bringBack)
  await Promise.all([bringBack(), ending === 'crash' && crashDuringCopy(scenario, broker)])
  if (ending !== 'restart of the leader') return
  await scenario.sleep(random.below(100))
  await scenario.restart(await scenario.leader(topic))
}

/** Crashes the broker at a random operation after it has begun to replace or remove a log's folder. */
async function crashDuringCopy(scenario: Scenario, broker: SimServer): Promise<void> {
  const { random, cluster } = scenario
  const { node } = broker
  const suffix = random.pick(['-delete', '-future'])
  const hasCopy = () => node.storage.image.names('/data').some((name) => name.endsWith(suffix))
  await scenario.until('the broker copies or is in sync', () => hasCopy() || cluster.isInSync, 2)

  const kind = random.pick(['kill', 'power-loss'] as const)
  node.crashAtEffect(random.between(1, 40), kind)
  await scenario.until('the broker crashes', () => !node.isAlive)
  scenario.note(`${kind} of ${node.name}`)
  if (kind === 'power-loss') scenario.oracle.forgetUnsynced(broker)
  await scenario.start(broker)
}

export async function stopCluster(scenario: Scenario): Promise<void> {
  const { brokers, controller, servers } = scenario.cluster
  await scenario.work(2)
  const how = scenario.random.pick(['shutdown', 'kill'] as const)
  await Promise.all(brokers.map((broker) => scenario.stop(broker, how)))
  if (controller !== undefined) await scenario.stop(controller, how)
  await scenario.idle()
  await scenario.start(...servers)
}

/** All processes stop in the middle of their work. Timers count the sleep on macOS and Windows, but not on Linux. */
export async function sleepLaptop(scenario: Scenario): Promise<void> {
  const { random } = scenario
  await scenario.work(2)
  await scenario.sleep(random.below(500))
  await scenario.idle(random.pick(['skip', 'skip', 'jumpWallClocks'] as const))
  await scenario.work(2)
}

export async function correctWrongClock(scenario: Scenario): Promise<void> {
  const { random, cluster } = scenario
  const servers = random.chance(0.3) ? cluster.servers : [random.pick(cluster.servers)]
  const errorMs = random.pick([1, -1]) * scenario.drawPauseMs()
  for (const server of servers) scenario.setClock(server, errorMs)
  if (random.chance(0.3)) await scenario.restart(random.pick(servers))

  await scenario.settle()
  await random.pick([beIdle, beIdle, stopOneBroker])(scenario)
  for (const server of servers) scenario.setClock(server, 0)
  await scenario.work(2)
}
