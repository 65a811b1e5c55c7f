// What operators, deployments and faults do to a running program. An action must be allowed in every state, and every
// argument of its step must be optional. An error that it throws is part of the outcome.
import type { Dice } from '../dice.ts'
import type { ProgramKind } from '../programs/all.ts'
import { DAY, HOUR, hasStep, MINUTE, range, SECOND, type Step } from '../scenario.ts'
import { inspectExpiry } from './inspect.ts'
import type { Stage } from './stage.ts'
import { SAME_JOB_ID } from './traffic.ts'

export type Family =
  | 'interruption'
  | 'time'
  | 'deployment'
  | 'topic'
  | 'transaction'
  | 'cluster'
  | 'congestion'
  | 'administration'
  | 'upgrade'

export interface Action {
  /** Without one, the action only ends another action. */
  readonly family?: Family
  /** How often it is chosen, relative to the others of its family. */
  readonly weight: number
  /** The programs to which it applies. Default: all. */
  readonly kinds?: readonly ProgramKind[]
  readonly endsWith?: 'start' | 'resume' | 'resumeQueue'
  /** Chooses the arguments of a step. */
  choose?(dice: Dice, kind: ProgramKind): Omit<Step, 'do'>
  run(stage: Stage, step: Omit<Step, 'do'>, stepNumber: number): unknown
}

const GROUP_READERS: readonly ProgramKind[] = ['consumer', 'kafkajs', 'streams', 'sink']
const TOPIC_READERS: readonly ProgramKind[] = [...GROUP_READERS, 'share']

const chooseTopic = (dice: Dice, kind: ProgramKind) => ({
  topic: dice.pick('a', 'a', kind === 'streams' ? 'ref' : 'b')
})
const chooseOutage = (dice: Dice) => ({
  broker: dice.pick(1, 2, 3),
  ms: dice.maybe(0.1, 6 * MINUTE) ?? dice.pick(SECOND, SECOND, 20 * SECOND, 90 * SECOND)
})

const restartBroker =
  (isClean: boolean): Action['run'] =>
  ({ cluster }, { broker = 1, ms = SECOND }) =>
    cluster.restartBroker(Math.min(broker, cluster.brokerIds.length), { downMs: ms, isClean })

/**
 * A limit paces the requests so exactly that a fault would hit the same one under every schedule. Each of five
 * successive schedules therefore has a slightly lower limit.
 */
const vary = (limit: number, schedule: number) => Math.round(limit * (1 - 0.02 * (schedule % 5)))

export function setQuota({ admin, schedule }: Pick<Stage, 'admin' | 'schedule'>, name: string, bytesPerSecond: number) {
  return admin.alterClientQuotas([
    { entity: { 'client-id': null }, ops: { [name]: vary(bytesPerSecond, schedule) } },
    { entity: { 'client-id': 'operator' }, ops: { [name]: 1e9 } }
  ])
}

const table = <K extends string>(actions: Record<K, Action>) => actions

export const ACTIONS = table({
  stop: { family: 'interruption', weight: 4, endsWith: 'start', run: ({ members }) => members.stop() },
  crash: { family: 'interruption', weight: 2, endsWith: 'start', run: ({ members }) => members.crash() },
  pause: {
    family: 'interruption',
    weight: 7,
    kinds: [...GROUP_READERS, 'source'],
    endsWith: 'resume',
    run: ({ members }) => members.control(({ pause }) => pause?.())
  },
  pauseQueue: {
    family: 'interruption',
    weight: 5,
    kinds: ['queue'],
    endsWith: 'resumeQueue',
    choose: (dice) => ({ ms: dice.maybe(0.3, 20 * SECOND) }),
    run: ({ kafka }, { ms }) => kafka.queue('jobs').pause({ forMs: ms })
  },
  blockHandlers: {
    family: 'interruption',
    weight: 1,
    endsWith: 'resume',
    run({ members }) {
      members.isBlocked = true
    }
  },
  suspend: {
    family: 'interruption',
    weight: 1,
    endsWith: 'resume',
    run: ({ members }) => members.alive[0]?.node.suspend()
  },
  disconnect: {
    family: 'interruption',
    weight: 1,
    endsWith: 'resume',
    run: ({ members, sim }) => members.alive[0] && sim.network.isolate(members.alive[0].node.name)
  },
  start: { weight: 0, run: ({ members }) => members.start() },
  resume: {
    weight: 0,
    async run({ cluster, members, sim }) {
      members.isBlocked = false
      cluster.linkSpeed = undefined
      sim.network.heal()
      for (const { node } of members.alive) node.resume()
      await members.control(({ resume }) => resume?.())
    }
  },
  resumeQueue: { weight: 0, run: ({ kafka }) => kafka.queue('jobs').resume() },

  wait: {
    family: 'time',
    weight: 1,
    choose: (dice) => ({ ms: dice.pick(MINUTE, MINUTE, 6 * MINUTE) }),
    run: ({ cluster }, { ms = 0 }) => cluster.sleep(ms)
  },
  /** Time passes while everything keeps running. */
  age: {
    family: 'time',
    weight: 7,
    choose: (dice) => ({ ms: dice.pick(2 * HOUR, 2 * DAY, 8 * DAY, 8 * DAY, 21 * DAY) }),
    async run(stage, { ms = 0 }) {
      for (const _ of range(5)) {
        stage.sim.jumpWallClocks(ms / 5)
        await stage.cluster.sleep(6 * SECOND)
        await inspectExpiry(stage).catch(stage.recorder.countError('inspection'))
      }
    }
  },
  /** Time passes while every machine is suspended. */
  freeze: {
    family: 'time',
    weight: 2,
    choose: (dice) => ({ ms: dice.pick(10 * MINUTE, 2 * DAY, 8 * DAY) }),
    run: ({ cluster }, { ms = 0 }) => cluster.freeze(ms)
  },

  deploy: { family: 'deployment', weight: 2, run: ({ members }) => members.deploy() },
  crashAndRestart: { family: 'deployment', weight: 3, run: ({ members }) => members.crashFirst() },
  scale: { family: 'deployment', weight: 2, run: ({ members }) => members.scale() },
  changeInputs: {
    family: 'deployment',
    weight: 3,
    kinds: GROUP_READERS,
    run({ members }) {
      const reads = members.program.reads === 'ab' ? 'a' : 'ab'
      members.program = { ...members.program, reads }
      const canResubscribe = members.alive[0]?.controls.resubscribe !== undefined
      return canResubscribe ? members.control(({ resubscribe }) => resubscribe?.(reads)) : members.deploy()
    }
  },
  changeTopology: {
    family: 'deployment',
    weight: 1,
    kinds: ['streams'],
    choose: (dice) => ({ to: dice.pick('counts', 'windows') }),
    run({ members }, { to = 'counts' }) {
      members.program = { ...members.program, [to]: !Reflect.get(members.program, to) }
      return members.deploy()
    }
  },
  switchProtocol: {
    family: 'deployment',
    weight: 1,
    kinds: ['consumer'],
    run({ members }) {
      const { groupProtocol, partitionAssignmentStrategy, sessionTimeoutMs, ...rest } = members.program.settings ?? {}
      const settings = { ...rest, groupProtocol: groupProtocol === 'consumer' ? 'classic' : 'consumer' }
      members.program = { ...members.program, settings }
      return members.deploy()
    }
  },

  burst: {
    family: 'topic',
    weight: 2,
    choose: chooseTopic,
    run: ({ traffic }, { topic = 'a', count = 40 }, stepNumber) =>
      traffic.write(topic, `burst${stepNumber}`, range(count))
  },
  addPartition: {
    family: 'topic',
    weight: 4,
    kinds: TOPIC_READERS,
    choose: chooseTopic,
    async run({ admin, traffic }, { topic = 'a' }) {
      await admin.createPartitions({ [topic]: traffic.partitionCounts[topic] + 1 })
      traffic.partitionCounts[topic]++
    }
  },
  deleteRecords: {
    family: 'topic',
    weight: 4,
    kinds: TOPIC_READERS,
    choose: (dice, kind) => ({ ...chooseTopic(dice, kind), count: dice.pick(undefined, 1, 5) }),
    /** Keeps the last `count` offsets of each partition. */
    async run({ admin, traffic }, { topic = 'a', count = 0 }) {
      const ends = await admin.listOffsets(traffic.listPartitions(topic).map((each) => ({ ...each, spec: 'latest' })))
      await admin.deleteRecords(
        [...ends.values()].map(({ partition, offset }) => ({
          topic,
          partition,
          beforeOffset: Math.max(0, offset - count)
        }))
      )
    }
  },
  recreateTopic: {
    family: 'topic',
    weight: 5,
    kinds: TOPIC_READERS,
    choose: chooseTopic,
    async run({ scenario, admin, cluster, ledger, traffic }, { topic = 'a' }, stepNumber) {
      await admin.deleteTopics([topic])
      for (const record of ledger.sent.values()) if (record.topic === topic) record.position = undefined
      ledger.lastOffsets.delete(topic)
      if (topic === 'ref') for (const key of ledger.table.keys()) ledger.setRow(key, undefined, cluster.awakeMs)
      ledger.recreatedAtMs.set(topic, cluster.awakeMs)
      await cluster.sleep(2 * SECOND)
      await traffic.createTopic(topic)
      await traffic.write(topic, `backlog${stepNumber}`, range(scenario.topics[topic].backlog ?? 0))
    }
  },
  configureTopic: {
    family: 'topic',
    weight: 2,
    kinds: TOPIC_READERS,
    choose: (dice, kind) => ({
      ...chooseTopic(dice, kind),
      configs: dice.pick(
        { 'cleanup.policy': 'delete' },
        { 'cleanup.policy': 'compact' },
        { 'cleanup.policy': 'compact,delete' },
        { 'retention.ms': MINUTE },
        { 'delete.retention.ms': 100, 'segment.ms': 100 }
      )
    }),
    run({ admin }, { topic = 'a', configs = {} }) {
      const ops = Object.entries(configs).map(([name, value]) => ({ name, value: String(value) }))
      return admin.incrementalAlterConfigs([{ type: 'TOPIC', name: topic, ops }])
    }
  },

  /** Another producer writes a transaction, which stays open for `ms` while the next steps run. */
  transact: {
    family: 'transaction',
    weight: 1,
    kinds: TOPIC_READERS,
    choose: (dice) => ({
      topic: dice.pick('a', 'a', 'b'),
      to: dice.pick('abort', 'abort', 'commit', 'crash'),
      ms: dice.pick(undefined, 20 * SECOND)
    }),
    run: ({ traffic }, { topic = 'a', to = 'abort', ms = 0 }, stepNumber) =>
      traffic.beginTransaction(topic, `transaction${stepNumber}`, { ending: to, openMs: ms })
  },

  /** Limits every client except the operator's, until the recovery at the end. */
  setQuota: {
    family: 'congestion',
    weight: 1,
    choose: (dice) => ({ to: dice.pick('consumer', 'producer'), bytesPerSecond: dice.pick(300, 3000) }),
    run: (stage, { to = 'consumer', bytesPerSecond = 1000 }) => setQuota(stage, `${to}_byte_rate`, bytesPerSecond)
  },
  removeQuotas: {
    weight: 0,
    async run({ admin, scenario }) {
      if (!hasStep(scenario, 'setQuota')) return
      const ops = { consumer_byte_rate: null, producer_byte_rate: null }
      await admin.alterClientQuotas([{ entity: { 'client-id': null }, ops }])
    }
  },
  /** Slows the links of programs and producers until the next `resume`. `ms` is the delay in each direction. */
  slowDownLinks: {
    family: 'congestion',
    weight: 1,
    choose: (dice) => ({ ms: dice.pick(20, 150, 600), bytesPerSecond: dice.pick(undefined, 2000, 20_000) }),
    run({ cluster, schedule }, { ms = 0, bytesPerSecond = 1e9 }) {
      cluster.linkSpeed = { delayMs: vary(ms, schedule), bytesPerSecond: vary(bytesPerSecond, schedule) }
    }
  },

  restartBroker: { family: 'cluster', weight: 2, choose: chooseOutage, run: restartBroker(true) },
  killBroker: { family: 'cluster', weight: 3, choose: chooseOutage, run: restartBroker(false) },
  resetConnections: {
    family: 'cluster',
    weight: 2,
    async run({ cluster }) {
      cluster.resetChance = 0.1
      await cluster.sleep(12 * SECOND)
      cluster.resetChance = 0
    }
  },
  /** Replaces one replica of every partition. */
  reassign: {
    family: 'cluster',
    weight: 3,
    choose: (dice) => ({ to: dice.pick('follower', 'follower', 'leader') }),
    async run({ admin, cluster }, { to }) {
      const names = [...(await admin.listTopics({ listInternal: true })).keys()]
      const moves = [...(await admin.describeTopics(names)).values()].flatMap(({ name, partitions }) =>
        partitions.map(({ partition, replicas }) => {
          const ids = replicas.map(({ id }) => id)
          const spare = cluster.brokerIds.find((id) => !ids.includes(id))
          const targetReplicas = spare === undefined ? ids : ids.with(to === 'leader' ? 0 : -1, spare)
          return { topic: name, partition, targetReplicas }
        })
      )
      await admin.alterPartitionReassignments(moves)
    }
  },

  resetOffsets: {
    family: 'administration',
    weight: 2,
    kinds: GROUP_READERS,
    choose: (dice, kind) => ({ ...chooseTopic(dice, kind), to: dice.pick('earliest', 'latest') }),
    async run({ admin, traffic, groupId }, { topic = 'a', to }) {
      const spec = to === 'latest' ? 'latest' : 'earliest'
      const found = await admin.listOffsets(traffic.listPartitions(topic).map((each) => ({ ...each, spec })))
      const offsets = [...found.values()].map(({ partition, offset }) => ({ topic, partition, offset }))
      await admin.alterConsumerGroupOffsets(groupId, offsets)
    }
  },
  deleteOffsets: {
    family: 'administration',
    weight: 2,
    kinds: GROUP_READERS,
    choose: chooseTopic,
    run: ({ admin, traffic, groupId }, { topic = 'a' }) =>
      admin.deleteConsumerGroupOffsets(groupId, traffic.listPartitions(topic))
  },
  deleteGroup: {
    family: 'administration',
    weight: 1,
    kinds: GROUP_READERS,
    run: ({ admin, groupId }) => admin.deleteConsumerGroups([groupId])
  },
  rewind: {
    family: 'administration',
    weight: 1,
    kinds: ['consumer', 'kafkajs', 'sink', 'source'],
    run: ({ members }) => members.control(({ rewind }) => rewind?.())
  },
  limitQueue: {
    family: 'topic',
    weight: 4,
    kinds: ['queue'],
    choose: (dice) => ({ ms: dice.pick(undefined, SECOND, MINUTE, DAY) }),
    run: ({ kafka }, { ms }) =>
      kafka.queue('jobs').setLimits(ms === undefined ? { concurrency: 1 } : { rate: { jobs: 100, perMs: ms } })
  },
  /** Adds jobs, and soon afterwards others with the same ids. */
  reuseJobIds: {
    family: 'topic',
    weight: 3,
    kinds: ['queue'],
    async run({ cluster, traffic }, _, stepNumber) {
      await traffic.write('a', `reused${stepNumber}`, range(5))
      await cluster.sleep(2 * SECOND)
      await traffic.write('a', `reused${stepNumber}${SAME_JOB_ID}`, range(5))
    }
  },
  cancelJobs: {
    family: 'topic',
    weight: 3,
    kinds: ['queue'],
    async run({ kafka, ledger }) {
      const queue = kafka.queue('jobs')
      for (const [id] of ledger.listUnhandled().slice(-5)) {
        await queue.cancel(id)
        ledger.sent.delete(id)
        if (!ledger.handledCounts.has(id)) ledger.withdrawn.add(id)
      }
    }
  },
  retryFailedJobs: {
    family: 'administration',
    weight: 1,
    kinds: ['queue'],
    run: ({ kafka }) => kafka.queue('jobs').retryFailed('all')
  },
  /** Removes the newest failed job, which is behind the others. */
  removeFailedJob: {
    family: 'administration',
    weight: 1,
    kinds: ['queue'],
    async run({ kafka }) {
      const queue = kafka.queue('jobs')
      await queue.removeFailed((await queue.listFailed({ order: 'newest', limit: 1 })).map(({ id }) => id))
    }
  },

  upgradeBrokers: {
    family: 'upgrade',
    weight: 1,
    async run({ cluster, release }) {
      cluster.release = release
      for (const id of cluster.brokerIds) await cluster.restartBroker(id, { downMs: SECOND, isClean: true })
    }
  },
  upgradeProgram: {
    family: 'upgrade',
    weight: 1,
    run({ members, release }) {
      members.release = release
      return members.deploy()
    }
  }
})

export type ActionName = keyof typeof ACTIONS
