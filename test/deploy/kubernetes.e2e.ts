// The chart, driven by Helm and Kubernetes' own controllers. This file reruns itself for each scenario, in private
// namespaces.
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { HostProcess, missingForHosts } from '@odradek/testkit/hosts'
import { installCommit } from '../release/previous/checkout.ts'
import { LATEST_RELEASE } from '../release/releases.ts'
import { hasLineClients } from '../support/line-clients.ts'
import { pythonWithClients } from '../support/toolchains.ts'
import { cacheImageOf } from './container.ts'
import { enforcement, manualChanges, subchartUnderWait } from './kubernetes/declared-resources.ts'
import { growthAndRepair } from './kubernetes/growth-and-repair.ts'
import { runScenario } from './kubernetes/release.ts'
import { securedUpgrade, upgradeAndRollback } from './kubernetes/secured-upgrade.ts'

const SCENARIOS = new Map([
  ["a declared user from 0.11's chart keeps its manual changes", manualChanges],
  ["a declared user from 0.11's chart stays enforced", enforcement],
  ['a declared user of a subchart works before the hooks run', subchartUnderWait],
  ["a secured cluster from 0.11's chart is upgraded, rotated and scaled without losing a write", securedUpgrade],
  ['a secured cluster of the latest release is upgraded and rolled back without losing a write', upgradeAndRollback],
  ['a single pod grows to three zones, is repaired by an upgrade, and survives a cold start', growthAndRepair]
])
const chosen = SCENARIOS.get(process.env.KUBERNETES_SCENARIO ?? '')
if (chosen !== undefined) await runScenario(chosen)

const TOOLS = ['helm', 'etcd', 'kube-apiserver', 'kube-controller-manager', 'openssl']
const missingTool = TOOLS.find((name) => spawnSync('sh', ['-c', `command -v ${name}`]).status !== 0)
const skip = missingForHosts() || (missingTool !== undefined && `no ${missingTool}`)

for (const title of SCENARIOS.keys()) {
  test(title, { skip, timeout: 900_000 }, async (t) => {
    if (!hasLineClients(t)) return
    // Nothing can be downloaded inside the namespace.
    pythonWithClients()
    installCommit(LATEST_RELEASE)
    // Building it would block a scenario until the API server closes its idle connections.
    cacheImageOf(LATEST_RELEASE)
    const isolated = ['unshare', '--net', '--uts', '--mount', 'env', `KUBERNETES_SCENARIO=${title}`]
    const scenario = new HostProcess([...isolated, process.execPath, import.meta.filename])
    for (const stream of [scenario.child.stdout, scenario.child.stderr]) stream.pipe(process.stderr, { end: false })
    t.after(() => scenario.child.kill())
    await scenario.result()
  })
}
