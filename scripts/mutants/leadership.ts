// Bugs that let a former leader confirm a write or a deletion.
import type { Mutant, MutantsBySimulation } from './mutant.ts'

const PARTITION = 'packages/broker/src/replica/partition.ts'
const SIMULATION = 'test/cluster/leadership/paused-leader.sim.ts'
const PARTITION_TEST = 'packages/broker/test/replica/partition.test.ts'

const FOLLOWER_REPORTS = ['this.isLeader && this.#listeners.size > 0', 'this.#listeners.size > 0'] as const
const RESIGNS_LATE = ['this.#onResigned?.()', ''] as const

const formerCoordinator = (request: string, breaks: string): Mutant => ({
  name: `leadership: a former coordinator confirms a lost ${request}`,
  breaks,
  file: PARTITION,
  edits: [FOLLOWER_REPORTS, RESIGNS_LATE],
  killedBy: { file: SIMULATION, title: `a former coordinator confirms no ${request}` }
})

export const pausedLeaderMutants: MutantsBySimulation = {
  [SIMULATION]: [
    formerCoordinator('offset commit', 'G2'),
    formerCoordinator('transaction commit', 'T1'),
    formerCoordinator('share acknowledgement', 'G3'),
    {
      name: 'leadership: a former leader confirms a deletion',
      breaks: 'D3',
      file: PARTITION,
      edits: [['const errorCode = this.checkLeader()', 'const errorCode = this.#errorCode']],
      killedBy: { file: SIMULATION, title: 'a former leader confirms no deletion' }
    }
  ]
}

export const leadershipMutants: readonly Mutant[] = [
  {
    name: 'leadership: a follower reports its high watermark',
    breaks: 'L8',
    file: PARTITION,
    edits: [FOLLOWER_REPORTS],
    killedBy: { file: PARTITION_TEST, title: 'a follower confirms no write or deletion' }
  },
  {
    name: 'leadership: a coordinator resigns only after new logs are open',
    breaks: 'L8',
    file: PARTITION,
    edits: [RESIGNS_LATE],
    killedBy: {
      file: 'packages/broker/test/lifecycle/metadata-applier.test.ts',
      title: 'a coordinator resigns while the logs of the same image still open'
    }
  },
  {
    name: 'leadership: an acks=1 write outlasts a resignation',
    breaks: 'L8',
    file: PARTITION,
    edits: [['this.#waitAsLeader(this.#leaderAckWaiters,', 'this.#waitAsLeader(this.#writeWaiters,']],
    killedBy: { file: PARTITION_TEST, title: 'a wait outlasts a new epoch of its leader, but not a resignation' }
  }
]
