import assert from 'node:assert/strict'
import { restoreReplica } from '../../../src/remote/read/restore-replica.ts'
import { away, before, type Replica, replicaTest } from '../replica.ts'

const EARLIEST_LOCAL = -4
const SKIPS = 'follower.fetch.last.tiered.offset.enable'

type Change = (follower: Replica, leader: { local: number; pending: number | undefined }) => unknown
interface Case {
  /** Of a leader whose log is `ab|^cx|!f|g`, and local from offset 2. */
  readonly copies?: readonly string[]
  readonly skips?: true
  readonly change?: Change
  readonly expected: number | RegExp
}

const cases: Record<string, Case> = {
  'continues at the first local offset of its leader': { expected: 2 },
  'skips all copies if it may': { skips: true, expected: 6 },
  'skips no further than its leader has copied': {
    skips: true,
    change: (_, leader) => Object.assign(leader, { pending: 4 }),
    expected: 4
  },
  'skips nothing if its leader does not name the end of the copies': {
    skips: true,
    change: (_, leader) => Object.assign(leader, { pending: undefined }),
    expected: 2
  },
  'does not skip a damaged copy': { skips: true, change: (replica) => replica.flip(1, 3), expected: 2 },
  'does not skip a copy that is being deleted': {
    skips: true,
    change: (replica) => replica.setState(2, 'DELETE_SEGMENT_STARTED'),
    expected: 4
  },
  'does not skip a copy with a hole': { skips: true, copies: ['ab|^c_|!f|'], expected: 2 },
  'does not skip a copy that is away': {
    skips: true,
    change: ({ storage }) => before(storage, 'fetchSegment', away),
    expected: 2
  },
  'passes over copies of another history': { copies: ['a^^b|', 'abc|', 'ab^cx|'], expected: 4 },
  'passes over a copy without producers': { change: (replica) => replica.lose(0, 'producerSnapshot'), expected: 4 },
  'passes over a copy with damaged epochs': {
    change: (replica) => replica.parts(0).get('leaderEpoch')?.fill(1),
    expected: 4
  },
  'accepts damage before the local records of its leader': {
    copies: ['ab^cx|'],
    change: (replica) => replica.flip(0, 1),
    expected: 4
  },
  'fails at damage within the local records of its leader': {
    copies: ['ab^cx|'],
    change: (replica) => replica.flip(0, 3),
    expected: /whose copy is lost/
  },
  'fails when the store is away': { change: ({ storage }) => before(storage, 'fetchIndex', away), expected: /away/ },
  'fails without a copy': { copies: ['a|'], expected: /no remote segment of the leader has offset 1/ },
  'fails before it knows that the topic is tiered': {
    change: (replica) => replica.configure({ tier: undefined }),
    expected: /does not know yet/
  },
  'keeps own records that it cannot secure': { change: (replica) => replica.write('a'), expected: /away/ },
  'stays when the leader has no remote records': {
    change: (_, leader) => Object.assign(leader, { local: 0 }),
    expected: 0
  },
  'stays when the leader epoch ends': {
    change: ({ storage, partition }) => before(storage, 'fetchIndex', () => partition.leaderEpoch++),
    expected: 0
  },
  'stays when it has become the leader': {
    change: ({ partition }) => Object.assign(partition, { isLeader: true }),
    expected: 0
  },
  'stays when its log is closed': {
    change: ({ storage, log }) => before(storage, 'fetchIndex', () => log.abandon()),
    expected: 0
  }
}

for (const [what, { copies = ['ab|^cx|!f|'], skips = false, change, expected }] of Object.entries(cases))
  replicaTest(`a follower behind the remote records ${what}`, '', async (replica) => {
    const { services, chunks, partition, log } = replica
    const offsets = { local: 2, pending: 6 as number | undefined }
    const leader = {
      logStartOffset: 0,
      listOffset: async (time: number) => (time === EARLIEST_LOCAL ? offsets.local : (offsets.pending ?? away())),
      endOffsetForEpoch: async (epoch: number) => (epoch === 0 ? { epoch, endOffset: 2 } : { epoch: 1, endOffset: 7 })
    }
    for (const text of copies) await replica.copyFromPeer(text)
    replica.set(SKIPS, skips)
    await change?.(replica, offsets)
    const restoring = restoreReplica(services, chunks, { partition, leader }, away)
    if (expected instanceof RegExp) return assert.rejects(restoring, expected)
    await restoring
    assert.equal(log.logStartOffset, 0)
    assert.equal(log.logEndOffset, expected)
    assert.equal(log.lastStableOffset, expected === 4 ? 3 : expected)
    assert.deepEqual(log.latestEpoch, Math.sign(expected - 2))
  })
