import assert from 'node:assert/strict'
import { test } from 'node:test'
import { coreBrokerId } from '@odradek/placement'
import { decideUpgrade, type UpgradeFacts, type UpgradeTarget } from '../src/tasks/upgrade-check.ts'

/** Five nodes, of which three are voters, with one partition. */
function cluster({ replicas = [1, 2, 3], isr = replicas, down = [] }: Partial<Record<string, number[]>>): UpgradeFacts {
  return {
    nodes: [1, 2, 3, 4, 5].map((id) => ({ id, isVoter: id <= 3, isHealthy: !down.includes(id) })),
    partitions: [{ topic: 'orders', partition: 0, replicas, isr, holders: [...new Set([...replicas, ...isr])] }],
    isQuorumStatic: true
  }
}

const THREE = { nodeCount: 3 }
const CASES: [string, UpgradeFacts, UpgradeTarget, string][] = [
  ['a healthy cluster', cluster({}), {}, 'safe'],
  ['a node of 0.10', { ...cluster({}), oldNode: { id: 2, version: '0.10.0' } }, {}, 'old-release'],
  ['an unreplicated topic', cluster({ replicas: [4] }), {}, 'safe'],
  ['a reassignment', cluster({ replicas: [1, 2, 4], isr: [1, 2, 3] }), {}, 'safe'],
  ['a stopped, drained broker', cluster({ down: [4] }), {}, 'safe'],
  ['a dead broker that is still in the ISR', cluster({ replicas: [1, 4], down: [4] }), {}, 'nodes-down 4'],
  ['a dead voter without replicas', cluster({ replicas: [4], down: [1] }), {}, 'nodes-down 1'],
  ['a lagging replica', cluster({ isr: [1, 2] }), {}, 'under-replicated'],
  ['removing drained nodes', cluster({}), THREE, 'safe'],
  ['removing a replica', cluster({ replicas: [1, 5] }), THREE, 'removes-replicas 4,5'],
  [
    'removing a second core',
    cluster({ replicas: [coreBrokerId({ nodeId: 4, core: 2 })] }),
    THREE,
    'removes-replicas 4,5'
  ],
  ['keeping a second core', cluster({ replicas: [coreBrokerId({ nodeId: 3, core: 2 })] }), THREE, 'safe'],
  ['an unfinished drain', cluster({ isr: [1, 2, 4] }), THREE, 'removes-replicas 4,5'],
  ['more replicas than nodes', cluster({ replicas: [1, 2, 3, 4] }), THREE, 'too-many-replicas'],
  ['removing a voter', cluster({ replicas: [1] }), { nodeCount: 2 }, 'removes-voters 3'],
  ['growing a static quorum', cluster({}), { voterCount: 5 }, 'static-quorum'],
  ['growing a dynamic quorum', { ...cluster({}), isQuorumStatic: false }, { voterCount: 5 }, 'safe']
]

for (const [situation, facts, target, expected] of CASES) {
  test(`the upgrade check reports "${expected}" for ${situation}`, () => {
    const result = decideUpgrade(facts, target) ?? { kind: 'safe' as const }
    assert.equal('ids' in result ? `${result.kind} ${result.ids}` : result.kind, expected)
  })
}
