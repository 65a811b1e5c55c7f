// Bugs that make a stopped mirror, connector or backup look healthy, or a healthy one look stopped.
import type { Mutant } from './mutant.ts'

export const stallMutants: readonly Mutant[] = [
  {
    name: 'stalls: a mirror ignores the age of its fetches',
    breaks: 'an outage fires its alert, and a healthy system none',
    file: 'packages/mirror/src/source.ts',
    edits: [['this.#consumer.fetchedAgoMs(each) ?? 0', '0']],
    killedBy: { file: 'packages/mirror/test/stalls.sim.ts', title: 'a flow that loses its source stalls' }
  },
  {
    name: 'stalls: a deleted topic stalls a mirror',
    breaks: 'an outage fires its alert, and a healthy system none',
    file: 'packages/client/src/consumer/consumer.ts',
    edits: [['isMissing ? undefined : ', '']],
    killedBy: { file: 'packages/mirror/test/stalls.sim.ts', title: 'an idle flow is healthy' }
  },
  {
    name: 'stalls: a mirror that has found no topic yet is healthy',
    breaks: 'an outage fires its alert, and a healthy system none',
    file: 'packages/mirror/src/source.ts',
    edits: [['this.#refresher.overdueMs', '0']],
    killedBy: { file: 'packages/mirror/test/stalls.sim.ts', title: 'a flow that has never reached its source' }
  },
  {
    name: 'stalls: a rejected record does not stall a mirror',
    breaks: 'an outage fires its alert, and a healthy system none',
    file: 'packages/mirror/src/held-partitions.ts',
    edits: [['[nowMs - sinceMs]', '[]']],
    killedBy: { file: 'packages/mirror/test/stalls.sim.ts', title: 'a rejected record stalls its task' }
  },
  {
    name: 'stalls: each attempt to start a flow resets its age',
    breaks: 'an outage fires its alert, and a healthy system none',
    file: 'packages/mirror/src/maker.ts',
    edits: [['if (!this.#starting.has(route)) ', '']],
    killedBy: { file: 'packages/mirror/test/stalls.sim.ts', title: 'a flow that has never reached its target' }
  },
  {
    name: 'stalls: a flow of heartbeats reports its outage too',
    breaks: 'an outage fires its alert, and a healthy system none',
    file: 'packages/mirror/src/maker.ts',
    edits: [["route.isEnabled || !name.startsWith('odradek_')", 'true']],
    killedBy: { file: 'packages/mirror/test/stalls.sim.ts', title: 'a flow that loses its source stalls' }
  },
  {
    name: 'stalls: a translation without some groups counts as a success',
    breaks: 'an outage fires its alert, and a healthy system none',
    file: 'packages/mirror/src/checkpoints.ts',
    edits: [['isComplete && this.#hasAllGroups', 'this.#hasAllGroups']],
    killedBy: { file: 'packages/mirror/test/checkpoints.test.ts', title: 'checkpoints are overdue while a group' }
  },
  {
    name: 'stalls: a source with a full producer waits for nothing',
    breaks: 'an outage fires its alert, and a healthy system none',
    file: 'packages/connect/src/worker/source-task.ts',
    edits: [[' ?? this.#sending', '']],
    killedBy: {
      file: 'packages/connect/test/worker/metrics.sim.ts',
      title: 'a source reports how long it has waited for Kafka'
    }
  },
  {
    name: 'stalls: a cluster without a limit misses its backups',
    breaks: 'an outage fires its alert, and a healthy system none',
    file: 'packages/broker/src/metrics/node-metrics.ts',
    edits: [['expectsBackups && backupMs <= 0', 'backupMs <= 0']],
    killedBy: { file: 'packages/broker/test/metrics/backup-metrics.test.ts', title: 'a backup is missing only if' }
  },
  {
    name: 'stalls: busy background threads count as a blocked event loop',
    breaks: 'an outage fires its alert, and a healthy system none',
    file: 'packages/world/src/stall-watch.ts',
    edits: [['this.#base.clock.monotonicMs() - beforeMs', 'Infinity']],
    killedBy: {
      file: 'packages/world/test/stall-watch.test.ts',
      title: 'a busy node with short turns are not reported'
    }
  },
  {
    name: 'stalls: a mirror that waits for its transaction is healthy',
    breaks: 'an outage fires its alert, and a healthy system none',
    file: 'packages/mirror/src/source.ts',
    edits: [['nowMs - (this.yieldedMs ?? nowMs)', '0']],
    killedBy: { file: 'packages/mirror/test/stalls.sim.ts', title: 'an exactly-once task stalls while the target' }
  }
]
