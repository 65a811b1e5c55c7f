// Where the current code deliberately differs from the tests of the latest release. Empty both lists after a release.

interface TestName {
  readonly file: string
  readonly title: string
}

/** A test of the release that expects a wrong result. It must fail now. */
export interface Difference extends TestName {
  readonly reason: string
  /** The current test that shows that the old result was wrong. */
  readonly proof: TestName
}

/** Replaces the text of a message in a file of the release. Its tests must still pass. */
export interface Rewording {
  readonly file: string
  readonly from: string
  readonly to: string
}

export const DIFFERENCES: readonly Difference[] = [
  {
    file: 'packages/rest-server/test/records.sim.ts',
    title: 'values and headers come back whole: null, empty, binary, repeated, large, and with every digit',
    reason: 'Consumers could not recognize a repeated send. Its records now have the header odradek.send.id.',
    proof: {
      file: 'packages/rest-server/test/service.sim.ts',
      title: 'one instance stores a repeated send once, and another marks its copy with the same header'
    }
  },
  {
    file: 'packages/rest-server/test/following.sim.ts',
    title: 'a stream ends with its token, and the client goes on with a new one',
    reason: "It counts calls of the token function. The client cached tokens, so one user got another's records.",
    proof: {
      file: 'packages/odradek/test/http/client.test.ts',
      title: "a token that arrives after the next user's login delivers no event"
    }
  },
  ...[
    'jobs that wait for a retry hold up no others, and are counted',
    'a worker that stops 0 ms after all topics were deleted leaves no old job',
    'a worker that stops 15000 ms after all topics were deleted leaves no old job',
    'a worker keeps its jobs if it stops 0 ms after the deletion of their copies',
    'a worker keeps its jobs if it stops 15000 ms after the deletion of their copies',
    'the end of a job does not create the deleted topic of set-aside jobs without compaction',
    'jobs that are set aside are counted without their group, and listed by their age',
    'jobs that are set aside have as many replicas as the queue',
    'a close lets a running transaction finish, and warns of nothing'
  ].map((title) => ({
    file: 'test/queue/queue.sim.ts',
    title,
    reason: 'A retry was locked or parked by one worker, so a deployment reset it. It is now a delayed job.',
    proof: {
      file: 'packages/client/test/queue/work.sim.ts',
      title: 'a retry is a delayed job whose identity, attempts and backoff survive deployments'
    }
  })),
  ...[
    'jobs that are set aside wait 14000 ms at most after a crash (seed 1)',
    'a worker whose connections are reset keeps the jobs that it has set aside (seed 1)'
  ].map((title) => ({
    file: 'test/client/consumer/share-worker.sim.ts',
    title,
    reason: 'Parking kept a failing job from healthy workers. Workers no longer park jobs on Odradek.',
    proof: {
      file: 'test/release/programs/client.sim.ts',
      title: 'a healthy share worker gets the job that a broken worker keeps failing'
    }
  })),
  {
    file: 'test/client/surprises.sim.ts',
    title: 'a transaction takes the records of its function and its tx, and no others',
    reason: 'A refused send may belong to the transaction, which then committed only some of its records.',
    proof: {
      file: 'test/release/programs/client.sim.ts',
      title: `a refused \${name} in a callback aborts the transaction, and tx works there`
    }
  }
]

export const REWORDINGS: readonly Rewording[] = [
  ...[
    { from: 'go neither', to: 'cannot be combined' },
    { from: 'Name the place', to: 'Specify the table location' },
    { from: 'stay as they are', to: 'it already exists' }
  ].map((rewording) => ({ file: 'packages/odradek/test/job-commands.slow.test.ts', ...rewording })),
  { file: 'packages/odradek/test/http/client.slow.test.ts', from: 'must be texts', to: 'must be strings' },
  { file: 'test/queue/rights.sim.ts', from: 'no right on mail', to: 'no permissions on mail' },
  { file: 'test/queue/rights.sim.ts', from: 'right Read on', to: 'permission Read on' }
]
