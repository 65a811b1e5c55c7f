import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ZERO_UUID } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import {
  type QuorumState,
  RaftCore,
  type RaftCoreOptions,
  type RaftEffect,
  type RaftEvent,
  type Voter
} from '../src/index.ts'

const voter = (id: number): Voter => ({
  id,
  directoryId: ZERO_UUID,
  endpoints: [],
  minSupportedVersion: 0,
  maxSupportedVersion: 1
})
const key = (id: number) => ({ id, directoryId: ZERO_UUID })

interface Member {
  core: RaftCore
  step(event: RaftEvent, now?: number): readonly RaftEffect[]
  /** Answers the pending write of the quorum state. */
  persist(now?: number): readonly RaftEffect[]
}

function member(options: Partial<RaftCoreOptions> & { voters?: number[] } = {}): Member {
  const { voters = [1], ...rest } = options
  const core = new RaftCore({
    node: key(1),
    quorumState: undefined,
    membership: { offset: -1, membership: { kraftVersion: 0, voters: voters.map(voter) } },
    logEndOffset: 0,
    lastEpoch: 0,
    ...rest
  })
  let pending: QuorumState | undefined
  let last = 0
  const step = (event: RaftEvent, now = last): readonly RaftEffect[] => {
    last = now
    const effects = core.step(event, now)
    for (const effect of effects) if (effect.type === 'persistQuorumState') pending = effect.state
    return effects
  }
  return {
    core,
    step,
    persist(now = last) {
      assert.ok(pending !== undefined)
      return step({ type: 'quorumStatePersisted', state: pending }, now)
    }
  }
}

const of = <T extends RaftEffect['type']>(effects: readonly RaftEffect[], type: T) =>
  effects.filter((effect): effect is Extract<RaftEffect, { type: T }> => effect.type === type)

/** The response of the member to a vote request of `candidate`, after its state is on disk. */
function vote(
  asked: Member,
  fields: { candidate?: number; epoch: number; lastEpoch?: number; lastOffset?: number; isPreVote?: boolean }
) {
  const { candidate = 2, lastEpoch = 0, lastOffset = 0, isPreVote = false, epoch } = fields
  const request = {
    type: 'voteRequested',
    token: 7,
    candidate: key(candidate),
    voter: key(1),
    epoch,
    lastEpoch,
    lastOffset,
    isPreVote
  } as const
  const effects = asked.step(request)
  const isWritten = of(effects, 'persistQuorumState').length > 0
  if (isWritten) assert.deepEqual(of(effects, 'respond'), [], 'an answer that follows from a state waits for it')
  const [response] = of(isWritten ? asked.persist() : effects, 'respond')
  return response.errorCode === 0 ? response.isGranted : response.errorCode
}

/** One of three voters, as the leader of epoch 1 with an empty log before it. */
function leader(options: Partial<RaftCoreOptions> = {}): Member {
  const leading = member({ voters: [1, 2, 3], ...options })
  leading.step({ type: 'start' }, 0)
  const answerVotes = (effects: readonly RaftEffect[]): readonly RaftEffect[] => {
    const [{ id }] = of(effects, 'send').filter(({ request }) => request.type === 'vote')
    const info = { epoch: leading.core.epoch, leaderId: -1, endpoints: [] }
    return leading.step({ type: 'responded', id, response: { errorCode: 0, leader: info, isGranted: true } })
  }
  answerVotes(leading.step({ type: 'tick' }, 1000))
  answerVotes(leading.persist())
  leading.persist()
  assert.equal(leading.core.role, 'leader')
  return leading
}

const fetchFrom = (
  replica: number,
  fetchOffset: number,
  more: { epoch?: number; highWatermark?: number; token?: number } = {}
) =>
  ({
    type: 'fetchRequested',
    token: more.token ?? replica,
    replica: key(replica),
    epoch: more.epoch ?? 1,
    fetchOffset,
    position: { type: 'valid' },
    highWatermark: more.highWatermark ?? -1,
    maxWaitMs: 500
  }) as const

test('a single voter votes for itself, on disk, before it leads', () => {
  const { core, step, persist } = member()
  assert.deepEqual(step({ type: 'start' }), [
    { type: 'persistQuorumState', state: { epoch: 1, leaderId: -1, votedId: 1, votedDirectoryId: ZERO_UUID } }
  ])
  assert.equal(core.role, 'candidate')
  assert.deepEqual(persist(), [
    { type: 'beginEpoch', epoch: 1, baseOffset: 0, grantingVoters: [1], membership: undefined },
    { type: 'persistQuorumState', state: { epoch: 1, leaderId: 1, votedId: -1, votedDirectoryId: ZERO_UUID } }
  ])
  assert.deepEqual(persist(), [
    { type: 'leaderChanged', leaderId: 1, epoch: 1 },
    { type: 'becameLeader', epoch: 1, epochStartOffset: 0 }
  ])
  assert.equal(core.role, 'leader')
  assert.equal(core.leaderId, 1)
  assert.equal(core.highWatermark, -1)
  assert.equal(core.wakeAtMs, Infinity)
})

test("nothing is committed before a record of the leader's own epoch is on disk, and then all earlier records are too", () => {
  const { core, step, persist } = member({ logEndOffset: 10, lastEpoch: 3 })
  step({ type: 'start' })
  assert.equal(core.epoch, 4)
  persist()
  assert.deepEqual(step({ type: 'logSynced', offset: 10 }), [])
  assert.deepEqual(step({ type: 'logSynced', offset: 11 }), [{ type: 'highWatermark', offset: 11 }])
})

test('the high watermark follows the disk, not the append, and never decreases', () => {
  const { core, step, persist } = member()
  step({ type: 'start' })
  persist()
  step({ type: 'logSynced', offset: 1 })
  assert.deepEqual(step({ type: 'append', recordCount: 5 }), [{ type: 'appendRecords', epoch: 1, baseOffset: 1 }])
  assert.equal(core.logEndOffset, 6)
  assert.equal(core.highWatermark, 1)
  assert.deepEqual(step({ type: 'logSynced', offset: 3 }), [{ type: 'highWatermark', offset: 3 }])
  assert.deepEqual(step({ type: 'logSynced', offset: 2 }), [])
  assert.equal(core.highWatermark, 3)
  assert.throws(() => step({ type: 'logSynced', offset: 7 }))
})

test("a restart uses the epoch after the one on file, or after the log's when the file is older", () => {
  const onFile = { epoch: 7, leaderId: 1, votedId: -1, votedDirectoryId: ZERO_UUID }
  const { core, step } = member({ quorumState: onFile, lastEpoch: 7, logEndOffset: 3 })
  step({ type: 'start' })
  assert.equal(core.epoch, 8)
  const older = member({ quorumState: { ...onFile, epoch: 2 }, lastEpoch: 7, logEndOffset: 3 })
  older.step({ type: 'start' })
  assert.equal(older.core.epoch, 8)
})

test('only a leader appends', () => {
  const { step } = member()
  assert.throws(() => step({ type: 'append', recordCount: 1 }), { name: 'AssertionError' })
})

test('a leader that resigned appends no more and commits no more', () => {
  const { core, step, persist } = member()
  step({ type: 'start' })
  persist()
  persist()
  step({ type: 'append', recordCount: 1 })
  assert.deepEqual(step({ type: 'resign' }), [{ type: 'resigned', epoch: 1 }])
  assert.deepEqual(step({ type: 'logSynced', offset: 2 }), [])
  assert.throws(() => step({ type: 'append', recordCount: 1 }))
  assert.equal(core.leaderId, -1)
})

test('a response about an older state changes nothing', () => {
  const { core, step } = member()
  step({ type: 'start' })
  assert.deepEqual(
    step({ type: 'quorumStatePersisted', state: { epoch: 1, leaderId: -1, votedId: 1, votedDirectoryId: ZERO_UUID } }),
    []
  )
  assert.equal(core.role, 'candidate')
})

test('a leader whose quorum grew commits only records that the new majority has', () => {
  const { core, step, persist } = member()
  step({ type: 'start' })
  persist()
  persist()
  step({ type: 'logSynced', offset: 1 })
  assert.equal(core.highWatermark, 1)
  step({
    type: 'membershipChanged',
    entry: { offset: 1, membership: { kraftVersion: 1, voters: [1, 2, 3].map(voter) } }
  })
  step({ type: 'append', recordCount: 1 })
  assert.deepEqual(of(step({ type: 'logSynced', offset: 2 }), 'highWatermark'), [])
  assert.equal(core.highWatermark, 1)
})

test('one of three voters asks whether it would win before it raises the epoch, and needs two votes', () => {
  const { core, step, persist } = member({ voters: [1, 2, 3] })
  step({ type: 'start' }, 0)
  assert.equal(core.role, 'unattached')
  assert.equal(core.epoch, 0)
  const asked = of(step({ type: 'tick' }, 1000), 'send').filter(({ request }) => request.type === 'vote')
  assert.equal(core.role, 'prospective')
  assert.equal(core.epoch, 0)
  assert.deepEqual(
    asked.map(({ to }) => to.nodeId),
    [2, 3]
  )
  const info = { epoch: 0, leaderId: -1, endpoints: [] }
  const stood = step({ type: 'responded', id: asked[0].id, response: { errorCode: 0, leader: info, isGranted: true } })
  assert.equal(core.role, 'candidate')
  assert.equal(core.epoch, 1)
  assert.deepEqual(of(stood, 'send'), [])
  const sent = of(persist(), 'send')
  assert.equal(core.role, 'candidate')
  assert.deepEqual(
    sent.map(({ request }) => request.type === 'vote' && request.isPreVote),
    [false, false]
  )
  step({
    type: 'responded',
    id: sent[0].id,
    response: { errorCode: 0, leader: { ...info, epoch: 1 }, isGranted: false }
  })
  assert.equal(core.role, 'candidate')
  step({
    type: 'responded',
    id: sent[1].id,
    response: { errorCode: 0, leader: { ...info, epoch: 1 }, isGranted: true }
  })
  assert.equal(core.role, 'leader')
})

test('a voter that no majority would elect keeps the epoch unchanged', () => {
  const { core, step } = member({ voters: [1, 2, 3] })
  step({ type: 'start' }, 0)
  for (let now = 0; now < 60_000; now += 100) {
    for (const { id } of of(step({ type: 'tick' }, now), 'send')) step({ type: 'failed', id })
  }
  assert.equal(core.epoch, 0)
})

test('a voter votes once in an epoch, and again for the same candidate', () => {
  const asked = member({ voters: [1, 2, 3] })
  asked.step({ type: 'start' })
  assert.deepEqual(
    [vote(asked, { epoch: 5 }), vote(asked, { epoch: 5, candidate: 3 }), vote(asked, { epoch: 5 })],
    [true, false, true]
  )
  assert.equal(vote(asked, { epoch: 6, candidate: 3 }), true)
  assert.equal(vote(asked, { epoch: 5 }), ErrorCode.FENCED_LEADER_EPOCH)
})

test('a voter remembers its vote after a restart', () => {
  const quorumState = { epoch: 5, leaderId: -1, votedId: 2, votedDirectoryId: ZERO_UUID }
  const asked = member({ voters: [1, 2, 3], quorumState })
  asked.step({ type: 'start' })
  assert.deepEqual([vote(asked, { epoch: 5, candidate: 3 }), vote(asked, { epoch: 5 })], [false, true])
})

test('a leader that restarts votes for no other candidate in its epoch', () => {
  const quorumState = { epoch: 5, leaderId: 1, votedId: -1, votedDirectoryId: ZERO_UUID }
  const asked = member({ voters: [1, 2, 3], quorumState })
  asked.step({ type: 'start' })
  assert.equal(vote(asked, { epoch: 5 }), false)
})

test('a voter votes only for a candidate whose log is not behind its own', () => {
  const asked = () => {
    const fresh = member({ voters: [1, 2, 3], logEndOffset: 10, lastEpoch: 3 })
    fresh.step({ type: 'start' })
    return fresh
  }
  for (const isPreVote of [false, true]) {
    const epoch = isPreVote ? 3 : 4
    assert.equal(vote(asked(), { epoch, isPreVote, lastEpoch: 3, lastOffset: 9 }), false)
    assert.equal(vote(asked(), { epoch, isPreVote, lastEpoch: 2, lastOffset: 20 }), false)
    assert.equal(vote(asked(), { epoch, isPreVote, lastEpoch: 3, lastOffset: 10 }), true)
    assert.equal(vote(asked(), { epoch: 5, isPreVote, lastEpoch: 4, lastOffset: 1 }), true)
  }
})

test('a follower in contact with its leader refuses pre-votes', () => {
  const follower = member({ voters: [1, 2, 3] })
  follower.step({ type: 'start' })
  follower.step({ type: 'epochBegun', token: 1, leader: { epoch: 1, leaderId: 2, endpoints: [] }, voter: key(1) })
  const [{ id, request }] = of(follower.persist(), 'send')
  assert.equal(request.type, 'fetch')
  assert.equal(vote(follower, { epoch: 1, candidate: 3, isPreVote: true }), true)
  const info = { epoch: 1, leaderId: 2, endpoints: [] }
  const fetched = { type: 'records', endOffset: 0, lastEpoch: 0, highWatermark: 0 } as const
  follower.step({ type: 'responded', id, response: { errorCode: 0, leader: info, fetched } })
  assert.equal(vote(follower, { epoch: 1, candidate: 3, isPreVote: true }), false)
})

// A leader that crashes right after it made this node a voter needs its vote, before this node can know that it has
// one.
test('an observer grants pre-votes once its leader is silent', () => {
  const observer = member({ voters: [2] })
  const [{ id }] = of(observer.step({ type: 'start' }, 0), 'send')
  const leader = { epoch: 1, leaderId: 2, endpoints: [] }
  observer.step({ type: 'responded', id, response: { errorCode: 0, leader } })
  const [fetch] = of(observer.persist(), 'send')
  const fetched = { type: 'records', endOffset: 0, lastEpoch: 0, highWatermark: 0 } as const
  observer.step({ type: 'responded', id: fetch.id, response: { errorCode: 0, leader, fetched } }, 100)
  assert.equal(vote(observer, { epoch: 1, isPreVote: true }), false)
  observer.step({ type: 'tick' }, 2100)
  assert.equal(observer.core.role, 'observer')
  assert.equal(vote(observer, { epoch: 1, isPreVote: true }), true)
})

// The last leader may have crashed before any other node had the record of its removal.
test('a voter whose removal is not committed yet can still stand for election', () => {
  const membership = {
    offset: 5,
    membership: { kraftVersion: 1, voters: [voter(2)] },
    votersBefore: [voter(1), voter(2)]
  }
  const removed = member({ membership, logEndOffset: 7, lastEpoch: 1 })
  removed.step({ type: 'start' }, 0)
  removed.step({ type: 'tick' }, 1000)
  assert.equal(removed.core.role, 'prospective')
  const gone = member({ membership, logEndOffset: 7, lastEpoch: 1, snapshotOffset: 7 })
  gone.step({ type: 'start' }, 0)
  gone.step({ type: 'tick' }, 1000)
  assert.equal(gone.core.role, 'observer')
})

test('the high watermark is the offset that a majority has on disk, and a waiting follower learns it at once', () => {
  const { core, step } = leader()
  step({ type: 'append', recordCount: 4 })
  assert.deepEqual(of(step({ type: 'logSynced', offset: 5 }), 'highWatermark'), [])
  assert.deepEqual(
    of(step(fetchFrom(2, 0)), 'respondToFetch').map(({ endOffset }) => endOffset),
    [5]
  )
  assert.deepEqual(
    of(step(fetchFrom(3, 5)), 'respondToFetch').map(({ highWatermark }) => highWatermark),
    [5]
  )
  assert.equal(core.highWatermark, 5)
  assert.deepEqual(of(step(fetchFrom(3, 5, { highWatermark: 5 })), 'respondToFetch'), [])
  step({ type: 'append', recordCount: 1 })
  assert.deepEqual(
    of(step({ type: 'logSynced', offset: 6 }), 'respondToFetch').map(({ token, endOffset }) => [token, endOffset]),
    [[3, 6]]
  )
})

test('an observer does not count towards the majority', () => {
  const { core, step } = leader()
  step({ type: 'logSynced', offset: 1 })
  for (const observer of [8, 9]) step(fetchFrom(observer, 1))
  assert.equal(core.highWatermark, -1)
})

test('a leader that is no longer a voter does not count towards the majority', () => {
  const { core, step } = leader()
  step({ type: 'append', recordCount: 1 })
  step({ type: 'membershipChanged', entry: { offset: 1, membership: { kraftVersion: 1, voters: [2, 3].map(voter) } } })
  step({ type: 'logSynced', offset: 2 })
  step(fetchFrom(2, 2))
  assert.equal(core.highWatermark, -1)
  step(fetchFrom(3, 2))
  assert.equal(core.highWatermark, 2)
})

test('a leader from which no majority fetches resigns, and first notifies the voter with the longest log', () => {
  const { core, step } = leader()
  step({ type: 'logSynced', offset: 1 })
  step(fetchFrom(3, 1), 2000)
  step({ type: 'tick' }, 4900)
  assert.equal(core.role, 'leader')
  const effects = step({ type: 'tick' }, 5000)
  const notices = of(effects, 'send').filter(({ request }) => request.type === 'endEpoch')
  assert.equal(core.role, 'resigned')
  assert.deepEqual(
    notices.map(({ request }) => request.type === 'endEpoch' && request.successors.map(({ id }) => id)),
    [
      [3, 2],
      [3, 2]
    ]
  )
  assert.deepEqual(of(effects, 'resigned'), [{ type: 'resigned', epoch: 1 }])
})

test('a leader whose time has run out completes an append, and resigns with the next event', () => {
  const { core, step } = leader()
  assert.deepEqual(of(step({ type: 'append', recordCount: 1 }, 9000), 'resigned'), [])
  assert.equal(core.role, 'leader')
  assert.equal(core.wakeAtMs, 9000)
  assert.deepEqual(of(step({ type: 'tick' }, 9000), 'resigned'), [{ type: 'resigned', epoch: 1 }])
})

test('the first successor of a resigning leader stands for election at once, the others later', () => {
  const standsAt = (successors: number[]): number => {
    const follower = member({ voters: [1, 2, 3] })
    follower.step({ type: 'start' }, 0)
    const leaving = { epoch: 1, leaderId: 2, endpoints: [] }
    follower.step({ type: 'epochBegun', token: 1, leader: leaving, voter: key(1) })
    follower.persist()
    follower.step({ type: 'epochEnded', token: 2, leader: leaving, successors: successors.map(key) })
    for (let now = 0; ; now += 50) {
      follower.step({ type: 'tick' }, now)
      if (follower.core.role === 'prospective') return now
    }
  }
  assert.deepEqual([standsAt([1, 3]), standsAt([3, 1])], [0, 500])
})

test("a follower truncates its log where it diverges from the leader's, and never below committed records", () => {
  const follower = (highWatermark: number) => {
    const quorumState = { epoch: 4, leaderId: 2, votedId: -1, votedDirectoryId: ZERO_UUID }
    const made = member({ voters: [1, 2, 3], logEndOffset: 10, lastEpoch: 3, quorumState })
    const info = { epoch: 4, leaderId: 2, endpoints: [] }
    const respondToFetch = (effects: readonly RaftEffect[], fetched: object) => {
      const [{ id }] = of(effects, 'send')
      return made.step({ type: 'responded', id, response: { errorCode: 0, leader: info, fetched: fetched as never } })
    }
    const next = respondToFetch(made.step({ type: 'start' }), {
      type: 'records',
      endOffset: 10,
      lastEpoch: 3,
      highWatermark
    })
    return { ...made, cut: () => respondToFetch(next, { type: 'diverged', offset: 7 }) }
  }
  const { core, cut, step } = follower(7)
  assert.deepEqual(cut(), [{ type: 'truncateLog', offset: 7 }])
  const [{ request }] = of(step({ type: 'logTruncated', endOffset: 7, lastEpoch: 2 }), 'send')
  assert.equal(core.logEndOffset, 7)
  assert.deepEqual(request.type === 'fetch' && [request.fetchOffset, request.lastFetchedEpoch], [7, 2])
  assert.throws(follower(8).cut, { name: 'AssertionError', message: /below 8 is committed/ })
})

test('a follower fetches again when the fetched records are on disk', () => {
  const quorumState = { epoch: 4, leaderId: 2, votedId: -1, votedDirectoryId: ZERO_UUID }
  const { step } = member({ voters: [1, 2, 3], quorumState })
  const [{ id }] = of(step({ type: 'start' }), 'send')
  const fetched = { type: 'records', endOffset: 3, lastEpoch: 4, highWatermark: 2 } as const
  const response = { errorCode: 0, leader: { epoch: 4, leaderId: 2, endpoints: [] }, fetched }
  assert.deepEqual(step({ type: 'responded', id, response }), [
    { type: 'appendFetched' },
    { type: 'highWatermark', offset: 2 }
  ])
  const [{ request }] = of(step({ type: 'logSynced', offset: 3 }), 'send')
  assert.equal(request.type === 'fetch' && request.fetchOffset, 3)
})

test("a follower stands for election at once when the leader's port refuses connections, and grants pre-votes to others", () => {
  const following = (isRefused: boolean): Member => {
    const follower = member({ voters: [1, 2, 3], randomBelow: (bound) => bound - 1 })
    follower.step({ type: 'start' }, 0)
    follower.step({ type: 'epochBegun', token: 1, leader: { epoch: 1, leaderId: 2, endpoints: [] }, voter: key(1) }, 10)
    const [{ id }] = of(follower.persist(), 'send')
    const leader = { epoch: 1, leaderId: 2, endpoints: [] }
    const fetched = { type: 'records', endOffset: 0, lastEpoch: 0, highWatermark: 0 } as const
    const [next] = of(follower.step({ type: 'responded', id, response: { errorCode: 0, leader, fetched } }, 20), 'send')
    assert.equal(vote(follower, { epoch: 1, isPreVote: true }), false)
    follower.step({ type: 'failed', id: next.id, isRefused }, 30)
    return follower
  }
  const silent = following(false)
  assert.equal(vote(silent, { epoch: 1, isPreVote: true }), false)
  silent.step({ type: 'tick' }, 1000)
  assert.equal(silent.core.role, 'follower')

  const refused = following(true)
  assert.equal(vote(refused, { epoch: 1, isPreVote: true }), true)
  refused.step({ type: 'tick' }, 130)
  assert.equal(refused.core.role, 'prospective')
})

test('a follower installs only the snapshot that it waits for, and only once', () => {
  const { step } = member({
    voters: [1, 2, 3],
    quorumState: { epoch: 4, leaderId: 2, votedId: -1, votedDirectoryId: ZERO_UUID }
  })
  const [{ id }] = of(step({ type: 'start' }), 'send')
  const fetched = { type: 'snapshot', id: { offset: 50, epoch: 4 } } as const
  step({ type: 'responded', id, response: { errorCode: 0, leader: { epoch: 4, leaderId: 2, endpoints: [] }, fetched } })
  const installs = (offset: number) =>
    of(step({ type: 'snapshotFetched', id: { offset, epoch: 4 }, outcome: 'whole' }), 'installSnapshot')
  assert.deepEqual([installs(40).length, installs(50).length, installs(50).length], [0, 1, 0])
})

test('a request that names a second leader of the epoch is refused, and the member continues', () => {
  const second = { epoch: 1, leaderId: 3, endpoints: [] }
  const leading = leader()
  for (const event of [
    { type: 'epochBegun', token: 1, leader: second, voter: key(1) },
    { type: 'epochEnded', token: 2, leader: second, successors: [] }
  ] as const)
    assert.equal(of(leading.step(event), 'respond')[0].errorCode, ErrorCode.INVALID_REQUEST)
  assert.equal(leading.core.role, 'leader')
})

test('a late response to a pre-vote or to an earlier election does not count as a vote', () => {
  const { core, step, persist } = member({ voters: [1, 2, 3] })
  const voteRequests = (effects: readonly RaftEffect[]) =>
    of(effects, 'send').filter(({ request }) => request.type === 'vote')
  const grant = ({ id }: { id: number }, epoch: number) => {
    const leader = { epoch, leaderId: -1, endpoints: [] }
    step({ type: 'responded', id, response: { errorCode: 0, leader, isGranted: true } })
  }
  step({ type: 'start' }, 0)
  const preVotes = voteRequests(step({ type: 'tick' }, 1000))
  grant(preVotes[0], 0)
  const firstElection = voteRequests(persist())

  grant(preVotes[1], 1)
  assert.deepEqual([core.role, core.epoch], ['candidate', 1])

  // The election times out, and the next pre-vote follows after a backoff.
  step({ type: 'tick' }, 5000)
  grant(voteRequests(step({ type: 'tick' }, 10_000))[0], 1)
  const secondElection = voteRequests(persist())
  grant(firstElection[0], 1)
  assert.deepEqual([core.role, core.epoch], ['candidate', 2])

  grant(secondElection[0], 2)
  assert.equal(core.role, 'leader')
})

test("a follower's high watermark stops at the end of its own log", () => {
  const quorumState = { epoch: 4, leaderId: 2, votedId: -1, votedDirectoryId: ZERO_UUID }
  const { core, step } = member({ voters: [1, 2, 3], quorumState })
  const [{ id }] = of(step({ type: 'start' }), 'send')
  const fetched = { type: 'records', endOffset: 3, lastEpoch: 4, highWatermark: 10 } as const
  step({ type: 'responded', id, response: { errorCode: 0, leader: { epoch: 4, leaderId: 2, endpoints: [] }, fetched } })
  assert.equal(core.highWatermark, 3)
})
