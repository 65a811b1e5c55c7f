// Scripts of requests about groups of all types. Each starts with the topics `a` (four partitions) and `b` (one).
import type { GroupSession } from './session.ts'

type Script = (group: GroupSession) => Promise<unknown>

const KINDS = ['consumer', 'share', 'streams'] as const
const ALL = { a: [0, 1, 2, 3] }
const LEAVE = { memberEpoch: -1 }
/** The range assignor puts static members first; the order of the others depends on their random ids. */
const STATIC = { instanceId: 'i' }
const AWAY = { memberEpoch: -2, ...STATIC }
const NO_WAIT = { maxWaitMs: 50 }
/** No test lasts that long. */
const LONG_MS = 600_000

const taskOffsets = (offsets: Record<number, number>) =>
  Object.entries(offsets).map(([partition, offset]) => ({ subtopologyId: '0', partition: Number(partition), offset }))

export const overrides: Record<string, string> = {
  'group.initial.rebalance.delay.ms': '0',
  'group.streams.initial.rebalance.delay.ms': '0',
  'offset.metadata.max.bytes': '4',
  'offsets.topic.num.partitions': '1',
  'log.cleaner.backoff.ms': '20',
  'offsets.topic.compression.codec': '1',
  'share.coordinator.state.topic.compression.codec': '3',
  'transaction.partition.verification.enable': 'false'
}
for (const kind of KINDS) {
  overrides[`group.${kind}.assignment.interval.ms`] = '0'
  overrides[`group.${kind}.heartbeat.interval.ms`] = '6000'
  overrides[`group.${kind}.min.heartbeat.interval.ms`] = '10'
  overrides[`group.${kind}.min.session.timeout.ms`] = '100'
  overrides[`group.${kind}.max.size`] = '3'
  for (const name of ['max.assignment.interval', 'session.timeout', 'max.session.timeout'])
    overrides[`group.${kind}.${name}.ms`] = String(LONG_MS)
}

export const scripts: Record<string, Script> = {
  'a member that revokes twice in a row': async (group) => {
    await group.consumer('m3')
    await group.consumer('m2')
    await group.consumer('m3', { owned: ALL })
    await group.consumer('m1')
    await group.consumer('m3', { owned: { a: [2, 3] } })
    await group.describeConsumers()
    await group.consumer('m3', { owned: {} })
    await group.consumer('m2', { owned: {} })
  },
  'a subscription that shrinks between two assignments': async (group) => {
    await group.configure({ 'consumer.assignment.interval.ms': LONG_MS })
    await group.consumer('m1', { topics: ['a', 'b'] })
    await group.consumer('m1', { topics: ['a'] })
    await group.describeConsumers()
    await group.consumer('m1', { owned: ALL })
    await group.consumer('m1', { topics: ['a', 'b'] })
    await group.consumer('m1', { topics: ['b'], owned: {} })
    await group.consumer('m2')
    await group.describeConsumers()
  },
  'a subscription that shrinks during a revocation': async (group) => {
    await group.consumer('m1', { topics: ['a', 'b'] })
    await group.consumer('m2')
    await group.consumer('m1')
    await group.consumer('m1', { topics: ['a'] })
    await group.describeConsumers()
    await group.consumer('m1', { owned: { a: [0, 1], b: [0] } })
    await group.consumer('m1', { owned: { a: [0, 1] } })
  },
  'consumers without topics': async (group) => {
    await group.consumer('m1', { topics: [] })
    await group.describeConsumers()
    await group.consumer('m2', { subscribedTopicNames: null })
    await group.consumer('m2', { subscribedTopicNames: null, subscribedTopicRegex: '' })
    await group.consumer('m1', { topics: ['a'] })
    await group.consumer('m1', { topics: [] })
    await group.describeConsumers()
  },
  'consumers that change their rack or assignor': async (group) => {
    await group.consumer('m1')
    await group.consumer('m1', { rackId: 'r' })
    await group.consumer('m1', { serverAssignor: 'uniform' })
    await group.consumer('m1', { serverAssignor: 'odd' })
    await group.consumer('m1', { rebalanceTimeoutMs: LONG_MS })
    await group.consumer('m1', { memberEpoch: 0 })
    await group.consumer('m1', { rebalanceTimeoutMs: LONG_MS, subscribedTopicRegex: '', owned: ALL })
  },
  'static consumers': async (group) => {
    await group.consumer('m1', { instanceId: 'i' })
    await group.consumer('m2', { instanceId: 'i' })
    await group.consumer('m1', { instanceId: 'i', memberEpoch: -2 })
    await group.describeConsumers()
    await group.commit('m1', { a: [0] }, { epoch: 2 })
    await group.consumer('m1', { instanceId: 'i', memberEpoch: 2 })
    await group.consumer('m2', { instanceId: 'i' })
    await group.commit('m2', { a: [0] }, { epoch: 1 })
    await group.consumer('m1', { instanceId: 'i', ...LEAVE })
    await group.leave('', 'i')
    await group.describeConsumers()
  },
  'static members that return to a full group': async (group) => {
    await group.consumer('m1', { instanceId: 'i' })
    await group.consumer('m2')
    await group.join('c1', { groupInstanceId: 'j' })
    await group.consumer('m1', { instanceId: 'i', memberEpoch: -2 })
    await group.consumer('m4', { instanceId: 'i' })
    await group.join('c2', { groupInstanceId: 'j' })
    await group.join('c3')
  },
  'commits with an older epoch': async (group) => {
    await group.consumer('m1')
    await group.consumer('m1', { topics: ['a', 'b'] })
    await group.commit('m1', { a: [0], b: [0] }, { epoch: 2 })
    await group.offsets()
    await group.commit('m1', { a: [1] }, { epoch: 2 })
    await group.commit('m1', { a: [2] }, { epoch: 1 })
    await group.commit('m1', { b: [0] }, { epoch: 2, metadata: 'large' })
    await group.commit('m1', { b: [0] }, { metadata: 'äöüß' })
    await group.offsets()
  },
  'a classic member in a consumer group': async (group) => {
    await group.join('c1')
    await group.sync('c1', ALL)
    await group.consumer('m1', STATIC)
    await group.describeConsumers()
    await group.heartbeat('c1')
    await group.join('c1', { owned: ALL })
    await group.sync('c1')
    await group.heartbeat('c1')
    await group.join('c1', { owned: { a: [2, 3] } })
    await group.sync('c1')
    await group.commit('c1', { a: [0] }, { epoch: 1 })
    await group.commit('c1', { a: [3] }, { epoch: 1 })
    await group.commit('c1', { a: [0] }, { epoch: 9 })
    await group.offsets('c1', 9)
    await group.join('c2', { protocol: 'other' })
    await group.join('c1', { protocol: 'other' })
    await group.join('c2', { protocolType: 'connect' })
    await group.join('c2', { memberId: 'invented', groupInstanceId: 'j' })
    await group.heartbeat('m1')
    await group.consumer('m1', LEAVE)
    await group.until(/PreparingRebalance/, () => group.list())
    await group.heartbeat('c1')
    await group.join('c1')
  },
  'a classic member between two assignments': async (group) => {
    await group.configure({ 'consumer.assignment.interval.ms': LONG_MS })
    await group.consumer('m1')
    await group.join('c1')
    await group.sync('c1')
    await group.heartbeat('c1')
    await group.describeConsumers()
  },
  'a classic member that never asks for its assignment': async (group) => {
    await group.consumer('m1')
    await group.join('c1', { rebalanceTimeoutMs: 100 })
    await group.until(/^(?!.*c1)/, () => group.describeConsumers())
    await group.heartbeat('c1')
  },
  'a classic group whose assignor has data of its own': async (group) => {
    await group.join('c1')
    await group.sync('c1', ALL, Buffer.from('own'))
    await group.consumer('m1')
    await group.list()
  },
  'a classic group that waits for its assignment': async (group) => {
    await group.join('c1')
    await group.consumer('m1', STATIC)
    await group.describeConsumers()
    await group.sync('c1')
  },
  'a classic group that a refused consumer leaves as it is': async (group) => {
    await group.join('c1')
    await group.consumer('m1', { memberEpoch: 1 })
    await group.consumer('m1', { subscribedTopicRegex: '(' })
    await group.list()
  },
  'a static member that changes its protocol': async (group) => {
    await group.join('c1', { groupInstanceId: 'i' })
    await group.sync('c1', ALL)
    await group.consumer('m1', { instanceId: 'i' })
    await group.describeConsumers()
    await group.consumer('m1', { instanceId: 'i', memberEpoch: -2 })
    await group.join('c2', { groupInstanceId: 'i' })
    await group.list()
    await group.sync('c2')
    await group.heartbeat('c2')
  },
  'a static member that returns to the classic protocol with other topics': async (group) => {
    await group.consumer('m1', { instanceId: 'i' })
    await group.join('c1', { groupInstanceId: 'i', topics: ['b'] })
    await group.until(/PreparingRebalance/, () => group.list())
    await group.sync('c1')
    await group.join('c1', { groupInstanceId: 'i', topics: ['b'] })
  },
  'a streams group within its initial delay': async (group) => {
    await group.configure({ 'streams.initial.rebalance.delay.ms': LONG_MS })
    await group.streams('m1')
    await group.streams('m2')
    await group.describeStreams()
    await group.streams('m1', LEAVE)
    await group.streams('m2', LEAVE)
    await group.delete()
    await group.configure({ 'streams.initial.rebalance.delay.ms': 0 })
    await group.streams('m1')
  },
  'a static streams member that is replaced': async (group) => {
    const process = { ...STATIC, processId: 'p' }
    await group.streams('m1', { instanceId: ' ' })
    await group.streams('m1', { ...process, userEndpoint: { host: 'h', port: 1 } })
    await group.streams('m2', process)
    await group.streams('m2', { ...STATIC, memberEpoch: 2 })
    await group.streams('m2', AWAY)
    await group.streams('m1', { instanceId: 'other' })
    await group.streams('m1', { memberEpoch: -2 })
    await group.streams('m1', { ...AWAY, memberEpoch: -3 })
    await group.streams('m1', { ...STATIC, rebalanceTimeoutMs: 200_000 })
    await group.describeStreams()
    await group.streams('m1', AWAY)
    await group.streams('m1', AWAY)
    await group.streams('m1', { ...STATIC, memberEpoch: 2 })
    await group.commit('m1', { a: [0] }, { epoch: 2 })
    await group.describeStreams()
    await group.delete()
    await group.streams('m2', process)
    await group.describeStreams()
    await group.commit('m2', { a: [0] }, { epoch: 1 })
    await group.streams('m1', { ...STATIC, memberEpoch: 2 })
    await group.streams('m2', AWAY)
    await group.streams('m3', STATIC)
    await group.streams('m3', { ...STATIC, rackId: 'r' })
    await group.streams('m3', { ...STATIC, ...LEAVE })
    await group.describeStreams()
    await group.streams('m4', process)
  },
  'a static streams member that leaves a full group while it revokes': async (group) => {
    const process = { ...STATIC, processId: 'p' }
    await group.topic('changelog', 4)
    await group.streams('m1', process)
    await group.streams('m1', { ...STATIC, rackId: 'r' })
    await group.streams('m2', { taskOffsets: taskOffsets({ 2: 1 }) })
    await group.streams('m3', { taskOffsets: taskOffsets({ 3: 1 }) })
    await group.streams('m1', { ...STATIC, owned: { active: ALL.a } })
    await group.streams('m1', AWAY)
    await group.streams('m1', { ...STATIC, memberEpoch: 3, owned: {} })
    await group.streams('m4', { instanceId: 'other' })
    await group.streams('m4', process)
    await group.describeStreams()
  },
  'streams members get the tasks whose state they have': async (group) => {
    await group.topic('changelog', 4)
    await group.streams('m1')
    await group.streams('m1', { taskOffsets: taskOffsets({ 1: 5 }), taskEndOffsets: taskOffsets({ 1: 9 }) })
    await group.configure({ 'streams.assignment.interval.ms': LONG_MS })
    await group.streams('m2', { taskOffsets: taskOffsets({ 0: 7, 2: 1, 3: 7 }) })
    await group.streams('m3', { taskOffsets: taskOffsets({ 1: 7, 2: 8 }) })
    await group.streams('m1', { taskOffsets: taskOffsets({ 1: 6 }) })
    await group.streams('m1', { taskEndOffsets: [...taskOffsets({ 1: 6 }), ...taskOffsets({ 1: 7 })] })
    await group.streams('m1', { owned: {}, warmupTasks: [{ subtopologyId: '0', partitions: [1] }] })
    await group.streams('m1', { owned: {}, warmupTasks: [{ subtopologyId: '0', partitions: [4] }] })
    await group.describeStreams()
    await group.streams('m1', LEAVE)
    await group.configure({ 'streams.assignment.interval.ms': 0 })
    await group.streams('m2')
    await group.streams('m3')
    await group.describeStreams()
  },
  'standbys that are set while a streams group runs': async (group) => {
    await group.topic('changelog', 4)
    await group.streams('m1')
    await group.configure({ 'streams.num.standby.replicas': 3 })
    await group.configure({ 'streams.num.standby.replicas': 1 })
    await group.streams('m1')
    await group.commit('m1', { a: [0], b: [0] }, { epoch: 2 })
    await group.commit('m1', { a: [1] }, { epoch: 2 })
    await group.offsets()
  },
  'records that are released until their delivery limit': async (group) => {
    await group.produce(1)
    await group.beginSharing({ 'share.delivery.count.limit': 2, 'share.record.lock.duration.ms': 60_000 })
    await group.acquire('m1')
    await group.acknowledge('m2', 'ACCEPT', [0, 0])
    await group.acknowledge('m1', 'RENEW', [0, 0])
    await group.acknowledge('m1', 'RELEASE', [0, 0])
    await group.acquire('m1')
    await group.acknowledge('m1', 'RELEASE', [0, 0])
    await group.produce(1)
    await group.acquire('m1')
    await group.configure({ 'share.renew.acknowledge.enable': 'false' })
    await group.acknowledge('m1', 'RENEW', [1, 1])
  },
  'a share partition at its limit of locks': async (group) => {
    for (let count = 0; count < 5; count++) await group.produce(60)
    await group.beginSharing({ 'share.partition.max.record.locks': 100 })
    await group.acquire('m1')
    await group.acquire('m2', NO_WAIT)
    await group.acknowledge('m1', 'ACCEPT', [60, 119])
    await group.acquire('m2', NO_WAIT)
    await group.acknowledge('m1', 'REJECT', [0, 59])
    await group.acquire('m2', { shareAcquireMode: 1 })
    await group.configure({ 'share.partition.max.record.locks': 200 })
    await group.acquire('m1')
  },
  'a classic group whose record fits only when it is compressed': async (group) => {
    await group.join('c1')
    await group.sync('c1', ALL, Buffer.alloc(1_500_000))
    await group.list()
  },
  'a transaction whose partitions are not verified': async (group) => {
    await group.transact()
    await group.until(/a0/, () => group.offsets())
    await group.until(/ok 2/, () => group.stableOffset())
  },
  'settings of share groups': async (group) => {
    for (const [name, values] of Object.entries({
      'share.delivery.count.limit': [1, 2, 11],
      'share.record.lock.duration.ms': [999, 14_999, 60_001],
      'share.partition.max.record.locks': [99, 4_001],
      'share.isolation.level': ['READ_COMMITTED', ' read_committed '],
      'share.renew.acknowledge.enable': ['no', 'FALSE'],
      'share.auto.offset.reset': [
        'none',
        'EARLIEST',
        'by_duration',
        'by_duration:-PT1H',
        'by_duration:P1M',
        'by_duration:pt1h',
        'by_duration:P2DT1.5S'
      ]
    }))
      for (const value of values) await group.configure({ [name]: value })
  }
}

for (const kind of KINDS) {
  // Members of a missing topic get no assignment, which a share group would make in the background.
  const idle = { topics: ['missing'] }
  scripts[`bounds of the settings of a ${kind} group`] = async (group) => {
    const [heartbeat, session, assignment] = ['heartbeat.interval', 'session.timeout', 'assignment.interval'].map(
      (name) => `${kind}.${name}.ms`
    )
    await group.settings(heartbeat, session, assignment)
    for (const value of [0, 9, 15_001, 'x', '']) await group.configure({ [heartbeat]: value })
    for (const value of [99, 5_500, 6_000, LONG_MS + 1]) await group.configure({ [session]: value })
    for (const value of [-1, LONG_MS + 1]) await group.configure({ [assignment]: value })
    await group.configure({ [heartbeat]: 20, [session]: 100 })
    await group[kind]('m1', idle)
    await group.until(/Empty/, () => group.list())
    await group[kind]('m1')
  }
  scripts[`a full ${kind} group`] = async (group) => {
    await group.configure({ [`${kind}.assignment.interval.ms`]: LONG_MS })
    for (const name of ['m1', 'm2', 'm3', 'm4']) await group[kind](name, idle)
    await group[kind]('m4', { memberEpoch: 2 })
    await group[kind]('m4', LEAVE)
    await group[kind]('m1', { memberEpoch: 9 })
    await group[kind]('m2', LEAVE)
    await group[kind]('m4', idle)
    await group.list()
  }
  scripts[`blank ids in a ${kind} group`] = async (group) => {
    for (const text of ['', ' '])
      for (const field of ['groupId', 'memberId', 'rackId'])
        await group[kind](field, { ...idle, memberEpoch: 0, [field]: text })
    for (const memberEpoch of [1, -1, -2, -3]) await group[kind]('m1', { memberEpoch })
  }
  scripts[`requests of other protocols to a ${kind} group`] = async (group) => {
    await group[kind]('m1', idle)
    for (const isEmpty of [false, true]) {
      if (isEmpty) await group[kind]('m1', LEAVE)
      await group.offsets()
      for (const name of ['', 'm1', 'other']) for (const epoch of [-1, 2]) await group.offsets(name, epoch)
      for (const name of ['', 'm1']) for (const epoch of [-1, 2]) await group.commit(name, { a: [0] }, { epoch })
      await group.commit('m1', { a: [0] }, { version: 8 })
      await group.deleteOffset('a')
      await group.heartbeat('m1')
      await group.sync('m1')
      await group.leave('other')
      await group.describeClassic()
      await group.describeConsumers()
      await group.describeShare()
      await group.describeStreams()
      await group.delete()
    }
  }
}

for (const first of [...KINDS, 'join', 'commit'] as const) {
  scripts[`members of each type in a group that began with ${first}`] = async (group) => {
    const idle = { topics: ['missing'] }
    const leave = (kind: (typeof KINDS)[number] | 'join', name: string) =>
      kind === 'join' ? group.leave(name) : group[kind](name, LEAVE)
    for (const second of [...KINDS, 'join'] as const) {
      if (second === first) continue
      if (first === 'commit') await group.commit('', { a: [0] }, { epoch: -1 })
      else {
        await group[first](`before ${second}`, idle)
        await leave(first, `before ${second}`)
      }
      await group[second](second, idle)
      await group.list()
      await group.offsets()
      await leave(second, second)
      await group.delete()
    }
  }
}

/** The settings after the restart: narrower bounds, smaller groups, no migration. */
export const laterOverrides: Record<string, string> = {
  ...overrides,
  'group.consumer.migration.policy': 'DISABLED',
  'group.streams.max.standby.replicas': '0'
}
for (const kind of KINDS) {
  laterOverrides[`group.${kind}.max.heartbeat.interval.ms`] = '7000'
  laterOverrides[`group.${kind}.max.size`] = '2'
}

/**
 * The first part runs before `__consumer_offsets` is compacted and the broker starts again, the second one afterwards.
 */
export const restartScripts: Record<string, [Script, Script]> = {
  'a consumer whose subscription is newer than its partitions': [
    async (group) => {
      await group.consumer('m1')
      await group.consumer('m1', { rackId: 'r' })
      await group.commit('m1', ALL)
    },
    async (group) => {
      await group.describeConsumers()
      await group.consumer('m2')
      await group.consumer('m1', { owned: ALL })
      await group.offsets()
    }
  ],
  'a streams member whose details are newer than its tasks': [
    async (group) => {
      await group.configure({ 'streams.assignment.interval.ms': LONG_MS })
      await group.streams('m1')
      await group.streams('m1', { rackId: 'r' })
    },
    async (group) => {
      await group.describeStreams()
      await group.streams('m1')
    }
  ],
  'a static streams member that is away': [
    async (group) => {
      await group.streams('m1', { ...STATIC, processId: 'p' })
      await group.streams('m1', AWAY)
      await group.streams('m2', { ...STATIC, processId: 'p' })
      await group.streams('m2', AWAY)
    },
    async (group) => {
      await group.streams('m3', { ...STATIC, processId: 'p' })
      await group.streams('m4', STATIC)
      await group.describeStreams()
    }
  ],
  'a share member whose subscription is newer than its partitions': [
    async (group) => {
      await group.produce(6)
      await group.beginSharing()
      await group.share('m1', { rackId: 'r' })
      await group.acquire('m1')
      await group.acknowledge('m1', 'ACCEPT', [0, 0])
      await group.acknowledge('m1', 'RELEASE', [1, 2])
      await group.acknowledge('m1', 'REJECT', [3, 5])
    },
    async (group) => {
      await group.describeShare()
      await group.share('m1')
      await group.acquire('m1')
    }
  ],
  'a classic group that may no longer migrate': [
    async (group) => {
      await group.join('c1')
      await group.sync('c1', ALL)
    },
    async (group) => {
      await group.consumer('m1')
      await group.heartbeat('c1')
      await group.leave('c1')
      await group.consumer('m1')
      await group.join('c2')
      await group.list()
    }
  ],
  'a mixed group that may no longer migrate': [
    async (group) => {
      await group.join('c1')
      await group.sync('c1', ALL)
      await group.consumer('m1', STATIC)
    },
    async (group) => {
      await group.describeConsumers()
      await group.join('c1')
      await group.sync('c1')
      await group.consumer('m1', LEAVE)
      await group.list()
      await group.heartbeat('c1')
      await group.join('c1')
      await group.sync('c1')
    }
  ],
  'a group that migrated there and back': [
    async (group) => {
      await group.join('c1', { groupInstanceId: 'i' })
      await group.sync('c1', ALL)
      await group.commit('c1', ALL)
      await group.consumer('m1', STATIC)
      await group.join('c2', { groupInstanceId: 'i' })
    },
    async (group) => {
      await group.list()
      await group.sync('c2')
      await group.offsets()
    }
  ],
  'standbys beyond a lowered limit': [
    async (group) => {
      await group.topic('changelog', 4)
      await group.configure({ 'streams.num.standby.replicas': 1 })
    },
    async (group) => {
      await group.streams('m1')
      await group.streams('m2')
    }
  ]
}

for (const kind of KINDS) {
  const idle = { topics: ['missing'] }
  const heartbeat = `${kind}.heartbeat.interval.ms`
  restartScripts[`a ${kind} group beyond lowered limits`] = [
    async (group) => {
      await group.configure({ [heartbeat]: 9_000, [`${kind}.assignment.interval.ms`]: LONG_MS })
      for (const name of ['m1', 'm2', 'm3']) await group[kind](name, idle)
    },
    async (group) => {
      for (const name of ['m1', 'm2', 'm3', 'm4']) await group[kind](name, idle)
      await group.settings(heartbeat)
      await group.configure({ 'share.delivery.count.limit': 3 })
    }
  ]
  restartScripts[`a deleted ${kind} group whose id is used again`] = [
    async (group) => {
      await group[kind]('m1', idle)
      await group[kind]('m1', LEAVE)
      await group.delete()
      await group.commit('', ALL, { epoch: -1 })
    },
    async (group) => {
      await group.list()
      await group.offsets()
    }
  ]
}
