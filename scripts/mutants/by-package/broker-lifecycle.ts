// Mutants of packages/node/broker/src/lifecycle.
import type { Mutant } from '../mutant.ts'

export const brokerLifecycleMutants: readonly Mutant[] = [
  {
    name: 'liveness: a cut-off broker keeps its clients',
    breaks: 'X3',
    file: 'packages/node/broker/src/lifecycle/isolation-rules.ts',
    edits: [['facts.isolatedMs < FAILOVER.redirectAfterMs', 'true']],
    killedBy: { file: 'test/cluster/liveness/liveness.sim.ts', title: 'a broken link to the controller' },
    simulation: 'test/cluster/liveness/liveness.sim.ts'
  },
  {
    name: 'failover: an isolated leader keeps its clients',
    breaks: 'X4',
    file: 'packages/node/broker/src/lifecycle/isolation-rules.ts',
    edits: [['|| !facts.hasOtherBrokers) return false', '|| true) return false']],
    killedBy: { file: 'test/cluster/shapes/rules.sim.ts', title: 'a client waits for a replaced leader' },
    simulation: 'test/cluster/shapes/shapes.sim.ts'
  },
  {
    name: 'failover: a leader that loses its links in turn drops its first successor',
    breaks: 'X4',
    file: 'packages/node/broker/src/lifecycle/isolation-rules.ts',
    edits: [['unreachable.length === peerCount', 'overdue.length === peerCount']],
    killedBy: {
      file: 'packages/node/broker/test/lifecycle/isolation-rules.test.ts',
      title: 'a leader drops the unreachable followers'
    },
    simulation: 'test/cluster/shapes/shapes.sim.ts'
  },
  {
    name: 'failover: a broker on a flapping network disconnects its clients',
    breaks: 'X4',
    file: 'packages/node/broker/src/lifecycle/isolation.ts',
    edits: [['this.#sinceReturnMs = 0', 'void 0']],
    killedBy: {
      file: 'packages/node/broker/test/lifecycle/isolation.test.ts',
      title: 'an isolated broker keeps its clients for a while'
    },
    simulation: 'test/cluster/shapes/shapes.sim.ts'
  },
  {
    name: 'failover: an offline broker counts its links as broken',
    breaks: 'X4',
    file: 'packages/node/broker/src/lifecycle/isolation.ts',
    edits: [['!isOffline && ', '']],
    killedBy: {
      file: 'test/cluster/shapes/rules.sim.ts',
      title: 'a leader whose host flaps is not fenced for its links'
    },
    simulation: 'test/cluster/shapes/shapes.sim.ts'
  },
  {
    name: 'failover: a confirmed acks=1 write keeps waiting for its followers',
    breaks: 'X4',
    file: 'packages/node/broker/src/lifecycle/isolation.ts',
    edits: [['      release()\n', '']],
    killedBy: {
      file: 'test/cluster/shapes/rules.sim.ts',
      title: 'an acks=1 write with two replicas waits only for the next controller'
    },
    simulation: 'test/cluster/shapes/shapes.sim.ts'
  },
  {
    name: 'failover: an unreachable follower stays in the ISR',
    breaks: 'X4',
    file: 'packages/node/broker/src/lifecycle/link-watch.ts',
    edits: [['if (dropped.length > 0)', 'if (false)']],
    killedBy: { file: 'test/cluster/shapes/rules.sim.ts', title: 'a link breaks between brokers that cannot leave' },
    simulation: 'test/cluster/shapes/shapes.sim.ts'
  },
  {
    name: 'failover: a late probe is forgotten',
    breaks: 'X4',
    file: 'packages/node/broker/src/lifecycle/link-watch.ts',
    edits: [['if (isLate && hasFailed)', 'if (false)']],
    killedBy: { file: 'test/cluster/shapes/rules.sim.ts', title: 'leadership does not move onto a link that flaps' },
    simulation: 'test/cluster/shapes/shapes.sim.ts'
  },
  {
    name: 'failover: a link stays unsteady for ever',
    breaks: 'X4',
    file: 'packages/node/broker/src/lifecycle/link-watch.ts',
    edits: [['unsteadyMs - FAILOVER.checkMs', 'unsteadyMs']],
    killedBy: { file: 'packages/node/broker/test/lifecycle/link-watch.test.ts', title: 'a repaired link' },
    simulation: 'test/cluster/shapes/shapes.sim.ts'
  },
  {
    name: 'failover: an unsteady link is reported only beside a broken one',
    breaks: 'X4',
    file: 'packages/node/broker/src/lifecycle/link-watch.ts',
    edits: [[' && this.#unsteadyMs.size === 0', '']],
    killedBy: { file: 'packages/node/broker/test/lifecycle/link-watch.test.ts', title: 'a repaired link' },
    simulation: 'test/cluster/shapes/shapes.sim.ts'
  },
  {
    name: 'failover: a request to probe all peers never expires',
    breaks: 'X4',
    file: 'packages/node/broker/src/lifecycle/link-watch.ts',
    edits: [['this.#requestedMs - FAILOVER.checkMs', 'this.#requestedMs']],
    killedBy: {
      file: 'packages/node/broker/test/lifecycle/link-watch.test.ts',
      title: 'probes only while the controller asks'
    },
    simulation: 'test/cluster/shapes/shapes.sim.ts'
  },
  {
    name: 'failover: a follower that fetches is removed for failed probes',
    breaks: 'a follower that keeps up stays in the ISR',
    file: 'packages/node/broker/src/lifecycle/link-watch.ts',
    edits: [['isSilent(id) ? brokenMs + FAILOVER.checkMs : 0', 'brokenMs + FAILOVER.checkMs']],
    killedBy: {
      file: 'packages/node/broker/test/lifecycle/link-watch.test.ts',
      title: 'leaves the ISR only if it is silent'
    },
    simulation: 'test/cluster/shapes/shapes.sim.ts'
  },
  {
    name: 'a replica that the recovered metadata lacks is deleted',
    breaks: 'D4',
    file: 'packages/node/broker/src/lifecycle/metadata-applier.ts',
    edits: [['!logs.mayBeForgotten({ image, topic, index })', 'index >= 0']],
    killedBy: {
      file: 'packages/node/broker/test/lifecycle/metadata-applier.test.ts',
      title: 'an unassigned log is kept as a stray if it predates a quorum recovery, and is deleted otherwise'
    },
    simulation: 'test/quorum/lost-quorum.sim.ts'
  },
  {
    name: 'log: a log of an unknown topic is deleted',
    breaks: 'only a recorded deletion removes a log',
    file: 'packages/node/broker/src/lifecycle/partition-logs.ts',
    edits: [['topicId === undefined || !(await this.#readDeletedTopics()).has(topicId)', 'false']],
    killedBy: {
      file: 'packages/node/broker/test/lifecycle/lifecycle.test.ts',
      title: 'marks the log of a topic that the cluster does not know as stray'
    }
  }
]
