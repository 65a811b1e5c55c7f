// A single pod grows into three zones. The cluster then loses a pod, is repaired by an upgrade, and starts cold.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '@odradek/testkit'
import { NAMESPACE } from './control-plane.ts'
import { CHART, type Release, STATEFUL_SET, WAIT } from './release.ts'

/** No event shows that an election has not happened, so the test allows time for several. */
const ELECTION_WINDOW_MS = 10_000

export async function growthAndRepair(release: Release): Promise<void> {
  const { api, kubelet } = release
  const values = 'replicas=1,rack.enabled=true,metrics.enabled=false,upgradeCheck.waitSeconds=0'
  await api.helm('install', 'shop', CHART, ...WAIT, `--set=${values}`)
  await release.exec('odradek topic create orders && echo tea | odradek produce orders')

  // The only voter is down, so the two new pods must wait for it instead of forming an empty cluster.
  await kubelet.container('shop-odradek-0').stop('SIGTERM')
  const notes = await release.upgrade('--set=replicas=3', '--no-hooks', '--wait=hookOnly')
  for (const name of ['shop-odradek-1', 'shop-odradek-2'])
    await eventually(() => kubelet.container(name).main.printed(/Metrics at/), 60_000)
  await sleep(ELECTION_WINDOW_MS)
  assert.equal(kubelet.ready.size, 0)
  await api.call('DELETE', `${NAMESPACE}/pods/shop-odradek-0`)
  await release.whenReady(3)
  await release.followSteps(notes, 'odradek cluster replicas')
  await eventually(async () => assert.equal((await release.odradek('node ls')).match(/voter/g)?.length, 3), 60_000)
  assert.deepEqual((await release.odradek('cluster info')).match(/zone-./g)?.sort(), ['zone-a', 'zone-b', 'zone-c'])
  assert.match(await release.refusedUpgrade('--set=replicas=2'), /would break the metadata quorum/)

  await growVolumes(release)
  await repairDeadPod(release)

  for (const name of [...kubelet.ready.keys()]) await kubelet.container(name).stop('SIGKILL')
  await release.whenReady(0)
  await api.call('DELETE', `${NAMESPACE}/pods`)
  await release.whenReady(3)
  assert.match(await release.odradek('consume orders --from-beginning -e'), /tea/)
}

/** Without a storage driver, the claims themselves cannot be resized. */
async function growVolumes(release: Release): Promise<void> {
  const { api, kubelet } = release
  const before = kubelet.brokerStartCount
  assert.match(await release.refusedUpgrade('--set=storage.size=20Gi'), /pvc data-shop-odradek-2 .*--cascade=orphan/s)
  await api.call('DELETE', `${STATEFUL_SET}?propagationPolicy=Orphan`)
  await eventually(() => assert.rejects(api.call('GET', STATEFUL_SET)), 60_000)
  await release.upgrade('--set=storage.size=20480Mi')
  assert.equal(kubelet.brokerStartCount, before)
}

async function repairDeadPod(release: Release): Promise<void> {
  await release.kubelet.container('shop-odradek-2').stop('SIGKILL')
  const output = await release.refusedUpgrade('--set=cores=2')
  assert.match(output, /Down or unreachable: node 3/)
  await release.whenReady(2)

  // An upgrade that stops no pod needs no check.
  await release
    .upgrade('--set=apply.complete=true', '--dry-run=server')
    .then((plan) => assert.doesNotMatch(plan, /kind: Job/))
  const [override] = /upgradeCheck.skipRevision=\d+/.exec(output) ?? assert.fail(output)
  await release.upgrade(`--set=cores=2,${override}`)
  assert.equal((await release.odradek('cluster info')).match(/zone-./g)?.length, 6)
}
