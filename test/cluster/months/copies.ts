// Copies that pauses and leader changes interrupt: a throttled replica, a reassignment and a restore. Each must finish.
import assert from 'node:assert/strict'
import { backUp, type Job, openArchive, restore } from '@odradek/backup'
import { Admin, Cluster } from '@odradek/client/internal'
import { TOPIC } from '../sim-cluster.ts'
import { isVisible } from './ledger.ts'
import type { Scenario } from './scenario.ts'

const THROTTLED_REPLICAS = 'follower.replication.throttled.replicas'
/** An undisturbed copy takes about four pauses. */
const COPY_SECONDS = 2
const COPY_PAUSES_MAX = 60
const RESTORED = 'restored'

/** Throttles the topic, calls `begin`, and lets time pass until all its replicas are in sync. */
export async function catchUpSlowly(scenario: Scenario, topic: string, begin: () => unknown): Promise<void> {
  const { random } = scenario
  const bytes = (await scenario.leader(topic)).server?.replicas.get(topic, 0)?.log.sizeInBytes ?? 0
  // Schedules and workers keep writing to the other topics, and the throttle must be faster than they are.
  const rate = Math.max(scenario.topics.includes(topic) ? 500 : 5000, Math.ceil(bytes / COPY_SECONDS))
  await scenario.configure('', { 'follower.replication.throttled.rate': String(rate) })
  await scenario.configure(topic, { [THROTTLED_REPLICAS]: '*' })
  await begin()

  const restartAt = random.below(6)
  const isCopying = () => scenario.partition(topic).isr.length < scenario.partition(topic).replicas.length
  for (let pauses = 0; isCopying(); pauses++) {
    assert.ok(pauses < COPY_PAUSES_MAX, `the copy of ${topic} does not finish`)
    const logs = scenario.cluster.brokers.map(({ server }) => server?.replicas.get(topic, 0)?.log)
    scenario.note(`the logs end at ${logs.map((log) => log?.logEndOffset)}`)
    if (pauses < 3) await scenario.work(2)
    if (pauses === restartAt) await scenario.restart(await scenario.leader(topic))
    await scenario.idle(pauses < 3 && random.chance(0.2) ? 'skip' : 'jumpWallClocks')
  }
  await scenario.configure(topic, { [THROTTLED_REPLICAS]: null })
}

export async function reassign(scenario: Scenario, topic: string, targetReplicas: number[]): Promise<void> {
  scenario.note(`reassign ${topic} to ${targetReplicas}`)
  await scenario.admin.alterPartitionReassignments([{ topic, partition: 0, targetReplicas }])
  const isKnown = () => targetReplicas.every((id) => scenario.partition(topic).replicas.includes(id))
  await scenario.until('the reassignment has begun', isKnown)
}

function findSpareBroker(scenario: Scenario, topic: string): number | undefined {
  return scenario.cluster.brokers.find(({ id }) => !scenario.partition(topic).replicas.includes(id))?.id
}

export async function reassignSlowly(scenario: Scenario): Promise<void> {
  const { random, cluster } = scenario
  const all = [...cluster.image.topics()].map(({ name }) => name)
  const topic = random.pick(['compacted', random.pick(all.filter((name) => name !== TOPIC))])
  await scenario.work(3)

  // Without a spare broker, one replica is removed first and then added again.
  const [removed, ...kept] = random.shuffle([...scenario.partition(topic).replicas])
  const added = findSpareBroker(scenario, topic) ?? removed
  if (added === removed) {
    await reassign(scenario, topic, kept)
    await scenario.until('the replica is removed', () => !scenario.partition(topic).replicas.includes(removed))
  }
  await catchUpSlowly(scenario, topic, () => reassign(scenario, topic, [...kept, added]))
}

/** The new leader has not seen what compaction has removed, but must still tell an absent replica about it. */
export async function leadFromNewReplica(scenario: Scenario, topic: string): Promise<void> {
  const added = findSpareBroker(scenario, topic)
  if (added === undefined || topic === TOPIC) return
  await reassign(scenario, topic, [added, ...scenario.partition(topic).replicas])
  await scenario.until('the new replica is in sync', () => scenario.partition(topic).isr.includes(added))
  await scenario.admin.electLeaders('PREFERRED', [{ topic, partition: 0 }])
}

async function runJob<T>(scenario: Scenario, location: string, work: (job: Job) => Promise<T>): Promise<T> {
  const { world } = scenario.sim.node('backups')
  const cluster = new Cluster({ world, brokers: scenario.addresses })
  await using admin = new Admin(cluster)
  const archive = openArchive(world, location, new AbortController().signal)
  return await work({ cluster, admin, archive, reporter: { warn: (text) => scenario.note(text), progress() {} } })
}

/** Returns the records that the backup must have. */
async function backUpTopic(scenario: Scenario, topic: string, location: string) {
  const latest = [{ topic, partition: 0, spec: 'latest' as const }]
  const [stable] = (await scenario.admin.listOffsets(latest, { isolationLevel: 'read_committed' })).values()
  await runJob(scenario, location, (job) => backUp(job, { topics: [topic] }))

  scenario.oracle.review()
  const ledger = scenario.oracle.ledger(topic)
  const isSaved = ({ offset }: { offset: number }) => offset < stable.offset
  return [...ledger.entries.values()].filter((entry) => isSaved(entry) && isVisible(entry) && ledger.isWanted(entry))
}

/** Restores an old backup as a new topic, whose leader changes as soon as it has records. */
export async function restoreOldBackup(scenario: Scenario): Promise<void> {
  const { random, oracle, topics } = scenario
  if (topics.includes(RESTORED)) {
    topics.splice(topics.indexOf(RESTORED), 1)
    await scenario.admin.deleteTopics([RESTORED])
  }
  await scenario.work(3)

  const [topic, location] = [random.pick(topics), `/backups/${scenario.nextNumber()}`]
  scenario.note(`back up ${topic}`)
  const saved = await backUpTopic(scenario, topic, location)
  const [earliest] = (await scenario.admin.listOffsets([{ topic, partition: 0, spec: 'earliest' }])).values()
  oracle.restoredStarts.set(RESTORED, earliest.offset)
  await scenario.idle()

  let isRestored = false
  const options = { topics: [topic], newName: RESTORED, configs: { 'retention.ms': '-1' } }
  const restoring = runJob(scenario, location, (job) => restore(job, options)).finally(() => (isRestored = true))
  const changeLeader = async (): Promise<void> => {
    await scenario.until(
      'the restore writes',
      () => isRestored || Number(oracle.findLedger(RESTORED)?.endOffset) > 0,
      2
    )
    if (!isRestored) await scenario.restart(await scenario.leader(RESTORED))
  }
  await Promise.all([restoring, changeLeader()])

  const { entries } = oracle.ledger(RESTORED)
  for (const { offset, key, value } of saved) {
    const entry = entries.get(offset)
    assert.deepEqual([entry?.key, entry?.value], [key, value], `the restored record ${topic}@${offset}`)
  }
  topics.push(RESTORED)
}
