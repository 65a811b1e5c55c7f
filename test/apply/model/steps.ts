// What people do with a file and a cluster, and what goes wrong while they apply it.
import assert from 'node:assert/strict'
import { ApiKey, apiKeys } from '@odradek/protocol'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import { HOUR_MS, odradek, parseAcl, type Run, sendOldRecords, WRITES as WRITING } from '../operator.ts'
import { changeByHand } from './by-hand.ts'
import { edit, fixErrors, pickAcl, TOPICS } from './edits.ts'
import { type File, findFacts, hasTopic, MIN_ISR, minIsr, policy, retentionMs, type TopicEntry } from './model.ts'
import { PASSWORDS } from './passwords.ts'
import { ALL_FLAGS, type Scenario, tally } from './scenario.ts'
import type { Services } from './services.ts'

const WRITES = [
  'CreateTopics',
  'CreatePartitions',
  'IncrementalAlterConfigs',
  'AlterPartitionReassignments',
  'DeleteTopics',
  'CreateAcls',
  'DeleteAcls',
  'AlterClientQuotas',
  'AlterUserScramCredentials'
] as const
const READS = [
  'DescribeTopicPartitions',
  'DescribeConfigs',
  'DescribeAcls',
  'ListOffsets',
  'ListPartitionReassignments'
] as const
const COPY_MS = 1000

export async function produce(scenario: Scenario): Promise<void> {
  for (const name of TOPICS.filter((each) => hasTopic(scenario.state, each) && !scenario.records[each])) {
    await sendOldRecords(scenario.cluster, name, 3)
    scenario.records[name] = 3
  }
  await scenario.settle(scenario.state)
}

/** `disturb` returns the end of its fault. */
const disturbed = (disturb: (scenario: Scenario) => Promise<() => unknown>) => async (scenario: Scenario) => {
  edit(scenario)
  const attempt = scenario.prepare()

  const end = await disturb(scenario)
  const run = await scenario.run(attempt)
  await end()
  await scenario.judge([[attempt, run]])
}

/** A run or an export that succeeds has dealt with the hidden subject too. */
async function withHiddenSubject(scenario: Scenario, services: Services): Promise<void> {
  const { cluster, random, state } = scenario
  const name = random.pick(['item', 'order'] as const)
  const file = structuredClone(scenario.file)
  if (random.chance(0.7)) file.subjects = { [name]: { fields: 'int id', isDeleted: true } }
  const attempt = scenario.prepare(file, ALL_FLAGS)

  const denial = parseAcl(`DENY registry-user DESCRIBE TOPIC ${name}`)
  await cluster.admin.createAcls([denial])
  await cluster.sleep(100)
  services.hiddenTopic = name
  const exported = await odradek(cluster, `export schemas ${services.flags}`)
  const run = await scenario.run(attempt)
  services.hiddenTopic = undefined
  await cluster.admin.deleteAcls([denial])

  if (findFacts(state, new RegExp(`^schema ${name} `)).length > 0) assert.equal(exported.code, 1, exported.text)
  await scenario.judge([[attempt, run]], { isRefusalCertain: false })
}

const withHiddenTopic = disturbed(async ({ cluster, random }) => {
  const operation = random.pick(['DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER', 'ALTER_CONFIGS'])
  const denial = parseAcl(`DENY ANONYMOUS ${operation} TOPIC ${random.pick(TOPICS)}`)
  await cluster.admin.createAcls([denial])
  await cluster.sleep(100)
  return () => cluster.admin.deleteAcls([denial])
})

const withoutRight = (scenario: Scenario) =>
  scenario.services ? withHiddenSubject(scenario, scenario.services) : withHiddenTopic(scenario)

const withFailingRequests = disturbed(async ({ cluster, random }) => {
  const fault = random.pick([
    { error: 'CLUSTER_AUTHORIZATION_FAILED' },
    { close: 'after' },
    { close: 'before' }
  ] as const)
  const faults = [0, 1, 2].map(() =>
    cluster.inject(random.pick([...WRITES, ...READS]), { ...fault, times: 1 + random.below(2) })
  )
  return () => {
    for (const each of faults) each.remove()
  }
})

/** No run stops the producers of a topic, which a higher minimum ISR would do while a replica is lacking. */
async function withDeadBroker(scenario: Scenario): Promise<void> {
  const { cluster, random, file, state } = scenario
  edit(scenario)

  const names = TOPICS.filter((name) => hasTopic(state, name))
  const name = random.pick(['a', 'b'])
  if (file.topics[name] !== undefined && random.chance(0.7)) {
    file.topics[name].configs[MIN_ISR] = String(Math.min(3, minIsr(state, name) + random.pick([1, 2])))
  }
  const attempt = scenario.prepare(file, random.chance(0.7) ? ALL_FLAGS : undefined)

  await cluster.stopBroker(3)
  if (random.chance(0.5)) await cluster.sleep(100)
  if (names.includes(name) && random.chance(0.7)) await moveToBroker(cluster, name, 3)

  const before = await findWritable(cluster, names)
  const run = await scenario.run(attempt)
  await cluster.sleep(100)
  const kept = before.filter((each) => hasTopic(attempt.expected.state, each))
  assert.deepEqual(await findWritable(cluster, kept), kept, `producers with acks=all have stopped: ${run.text}`)

  await cluster.restartBroker(3)
  await untilInSync(cluster)
  await scenario.judge([[attempt, run]])
}

/** Replaces one replica of the first partition. */
async function moveToBroker({ admin }: SimulatedCluster, topic: string, id: number): Promise<void> {
  const [{ partitions }] = (await admin.describeTopics([topic])).values()
  const ids = partitions[0].replicas.map((replica) => replica.id)
  if (ids.includes(id)) return
  await admin.alterPartitionReassignments([{ topic, partition: 0, targetReplicas: ids.with(-1, id) }])
}

/** The topics whose partitions all accept acks=all. */
async function findWritable(cluster: SimulatedCluster, names: readonly string[]): Promise<string[]> {
  const { admin } = cluster
  await cluster.sleep(100)
  const topics = await admin.describeTopics(names)
  const configs = await admin.describeConfigs(names.map((name) => ({ type: 'TOPIC', name })))

  return names.filter((name) => {
    const minimum = Number(configs.get(`TOPIC:${name}`)?.entries.get(MIN_ISR)?.value)
    // Kafka asks for no more than all replicas.
    return topics
      .get(name)
      ?.partitions.every(({ leader, isr, replicas }) => leader && isr.length >= Math.min(minimum, replicas.length))
  })
}

/** Broker 1 is left out, because the others reach the controller there. */
function delayCopies({ sim }: SimulatedCluster): void {
  sim.network.clog('broker-2', 'broker-3', COPY_MS)
  sim.network.clog('broker-3', 'broker-2', COPY_MS)
}

async function isCopying({ admin }: SimulatedCluster): Promise<boolean> {
  const moves = await admin.listPartitionReassignments()
  return moves.values().some(({ addingReplicas, removingReplicas }) => addingReplicas.length > removingReplicas.length)
}

/** The run ends around one of its writes. The same command then completes it. */
async function interruptAndContinue(scenario: Scenario): Promise<void> {
  const { cluster, random, services } = scenario
  const growing = Object.values(scenario.file.topics).find(({ replicas = 1, isDeleted }) => replicas < 3 && !isDeleted)
  const endsAtMove = growing !== undefined && random.chance(0.3)
  if (endsAtMove) growing.replicas = 3
  else for (let count = 0; count < 2; count++) edit(scenario)

  const flags = `${random.chance(0.8) ? ALL_FLAGS : ''} ${random.pick(['', '--throttle 100000'])}`
  const attempt = scenario.prepare(scenario.file, flags)

  const machine = cluster.sim.node('operator')
  const keyboard = new AbortController()
  const killed = Promise.withResolvers<Run>()
  let cutOff: Disposable | undefined
  const interrupt = random.pick([
    () => {
      machine.kill()
      killed.resolve({ code: 1, out: '', text: 'It was killed.' })
    },
    () => keyboard.abort(),
    () => {
      cutOff = cluster.cutOff('operator')
    }
  ])

  let writesLeft = endsAtMove ? 100 : 1 + random.below(7)
  const onWrite = () => {
    if (--writesLeft === 0) interrupt()
  }
  if (services !== undefined) services.onWrite = onWrite
  cluster.intercept = async (request, handle) => {
    const api = apiKeys.get(request.apiKey)?.name ?? ''
    if (api === 'AlterPartitionReassignments' && endsAtMove) {
      writesLeft = Math.min(writesLeft, 1)
      delayCopies(cluster)
    }
    if (WRITING.test(api)) onWrite()
    return await handle()
  }

  const run = await Promise.race([scenario.run(attempt, { signal: keyboard.signal }), killed.promise])
  if (writesLeft <= 0) tally.interrupted++
  writesLeft = Infinity
  cutOff?.[Symbol.dispose]()
  if (!machine.isAlive) machine.restart()

  await cluster.sleep(100)
  if (await isCopying(cluster)) {
    const { code, text } = await scenario.run({ ...attempt, flags: '--check' })
    assert.ok(code !== 0 || !(await isCopying(cluster)), `replicas are still being copied: ${text}`)
  }
  cluster.intercept = (_, handle) => handle()

  await scenario.judge([[attempt, run]])
  const next = scenario.prepare(scenario.file, flags)
  assert.equal(next.mustRefuse, attempt.mustRefuse, `the interrupted run has left no way on: ${run.text}`)
  await scenario.apply(next)
}

const withCrash = disturbed(async ({ cluster, random }) => {
  const crashing = cluster.sleep(random.below(150)).then(() => cluster.killBroker(3, random.pick([100, 3000])))
  return () => crashing.then(() => untilInSync(cluster))
})

function untilInSync(cluster: SimulatedCluster): Promise<void> {
  return cluster.until(async () => {
    const names = [...(await cluster.admin.listTopics()).keys()]
    const { values, errors } = await cluster.admin.describeTopics(names).outcomes()
    const partitions = [...values.values()].flatMap((topic) => topic.partitions)
    return (
      errors.size === 0 && partitions.every(({ isr, replicas, leader }) => leader && isr.length === replicas.length)
    )
  })
}

const ONE_HOUR = { 'retention.ms': String(HOUR_MS), 'cleanup.policy': 'delete' }

/** Deletes the records of the topic `a`, and returns its declaration. Undefined if it would not keep new ones. */
async function emptyTopic({ cluster, file, state, records }: Scenario): Promise<TopicEntry | undefined> {
  const { a: topic } = file.topics
  const keepsRecords = records.a > 0 && retentionMs(state, 'a') > HOUR_MS
  if (topic === undefined || topic.isDeleted || !keepsRecords || policy(state, 'a') === 'compact') return undefined

  const [{ partitions }] = (await cluster.admin.describeTopics(['a'])).values()
  await cluster.admin.deleteRecords(partitions.map(({ partition }) => ({ topic: 'a', partition, beforeOffset: -1 })))
  records.a = 0
  return topic
}

/** Records that were sent with acks=1 count, although a dead or slow follower keeps the high watermark below them. */
async function produceUnreplicated(scenario: Scenario): Promise<void> {
  const { cluster, file, records } = scenario
  if (file.topics.a === undefined) return
  file.topics.a.replicas = 3
  file.topics.a.configs[MIN_ISR] = '3'
  const attempt = scenario.prepare(file, ALL_FLAGS)
  await scenario.apply(attempt)

  const topic = attempt.mustRefuse ? undefined : await emptyTopic(scenario)
  if (topic === undefined) return
  const isDead = scenario.random.chance(0.5)
  if (isDead) await cluster.stopBroker(3)
  else delayCopies(cluster)
  await sendOldRecords(cluster, 'a', 3, { acks: 1 })
  records.a = 3

  Object.assign(topic.configs, ONE_HOUR)
  const run = await scenario.run(scenario.prepare(file, ''))
  assert.equal(run.code, 1, `hidden records would be lost unasked: ${run.text}`)

  await (isDead ? cluster.restartBroker(3) : cluster.sleep(2 * COPY_MS))
  await untilInSync(cluster)
  await scenario.settle(scenario.state)
}

/** An empty topic needs no consent for a shorter retention. Its first records come while replicas are copied. */
async function produceDuringRun(scenario: Scenario): Promise<void> {
  const { cluster, file, records } = scenario
  const empty = await emptyTopic(scenario)
  if (empty === undefined) return

  Object.assign(empty.configs, ONE_HOUR)
  empty.replicas = 3
  const attempt = scenario.prepare(file, '')
  cluster.intercept = async (request, handle) => {
    if (apiKeys.get(request.apiKey)?.name === 'AlterPartitionReassignments' && records.a === 0) {
      records.a = 3
      await sendOldRecords(cluster, 'a', 3)
    }
    return await handle()
  }

  const run = await scenario.run(attempt)
  cluster.intercept = (_, handle) => handle()
  const hasArrived = records.a > 0
  await scenario.judge([[attempt, run]])
  if (hasArrived) assert.equal(records.a, 3, `records were lost unasked: ${run.text}`)
}

/** A run sets each password, but not that of a user which a colleague has deleted since its plan. */
async function deleteUserDuringRun(scenario: Scenario): Promise<void> {
  const { cluster, file } = scenario
  fixErrors(scenario)
  file.users.ann = { acls: [], password: scenario.random.pick(PASSWORDS) }
  await scenario.apply(scenario.prepare(file, ALL_FLAGS))

  const nothing = { topics: {}, subjects: {}, connectors: {} }
  const deletion = scenario.prepare({ ...nothing, users: { ann: { acls: [], isDeleted: true } } }, ALL_FLAGS)
  cluster.intercept = async (request, handle) => {
    const response = await handle()
    if (request.apiKey !== ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS) return response

    cluster.intercept = (_, next) => next()
    await scenario.run(deletion, { machine: 'colleague' })
    await cluster.sleep(100)
    return response
  }

  const run = await scenario.run(scenario.prepare(file, ''))
  assert.equal(run.code, 1, run.text)
  await scenario.settle(deletion.expected.state)
}

async function applyTwiceAtOnce(scenario: Scenario): Promise<void> {
  const { random, cluster } = scenario
  edit(scenario)
  const first = scenario.prepare()

  const other: File = structuredClone(scenario.file)
  const isSame = random.chance(0.7)
  if (!isSame) {
    for (const { configs } of Object.values(other.topics)) configs['max.message.bytes'] = '5000000'
    other.users.ann = { acls: [pickAcl(random, 'ann')] }
  }
  const second = scenario.prepare(other, first.flags)

  const runs = await Promise.all([
    scenario.run(first),
    cluster.sleep(random.pick([0, 5, 20, 60])).then(() => scenario.run(second, { machine: 'colleague' }))
  ])
  if (isSame && !first.mustRefuse && !first.expected.movesReplicas) {
    for (const { code, text } of runs) assert.equal(code, 0, text)
  }

  // The run of another file may have made a refusal needless.
  const isRefusalCertain = first.mustRefuse === second.mustRefuse
  await scenario.judge(
    [
      [first, runs[0]],
      [second, runs[1]]
    ],
    { isRefusalCertain }
  )
  tally.overlapping++
}

export const STEPS: Readonly<Record<string, { readonly weight: number; run(scenario: Scenario): Promise<void> }>> = {
  'edit and apply': {
    weight: 4,
    run(scenario) {
      edit(scenario)
      return scenario.apply()
    }
  },
  'edit and preview': {
    weight: 1,
    async run(scenario) {
      edit(scenario)
      await scenario.preview(scenario.random.pick(['--dry-run', '--check']))
      await scenario.settle(scenario.state)
    }
  },
  'change by hand': { weight: 3, run: changeByHand },
  produce: { weight: 2, run: produce },
  'interrupt a run, and continue it': { weight: 3, run: interruptAndContinue },
  'apply without a right': { weight: 2, run: withoutRight },
  'apply while requests fail': { weight: 1, run: withFailingRequests },
  'apply while a broker is dead': { weight: 2, run: withDeadBroker },
  'apply while a broker crashes': { weight: 1, run: withCrash },
  'produce during a run': { weight: 2, run: produceDuringRun },
  'produce while followers copy nothing': { weight: 1, run: produceUnreplicated },
  'delete a user during a run': { weight: 1, run: deleteUserDuringRun },
  'apply twice at once': { weight: 2, run: applyTwiceAtOnce }
}
