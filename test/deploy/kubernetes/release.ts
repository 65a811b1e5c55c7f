// The Helm release `shop` in its own Kubernetes cluster, with the operations that its operator has.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { eventually } from '@odradek/testkit'
import { TestNetwork } from '@odradek/testkit/hosts'
import { LATEST_RELEASE, ROOT } from '../../release/releases.ts'
import { buildImage } from '../container.ts'
import { ControlPlane, NAMESPACE } from './control-plane.ts'
import { Kubelet, SERVICE } from './kubelet.ts'

export const CHART: string = join(import.meta.dirname, '../../../deploy/helm/odradek')
export const STATEFUL_SET = '/apis/apps/v1/namespaces/data/statefulsets/shop-odradek'
export const WAIT: readonly string[] = ['--wait', '--timeout=3m']

const RELEASED = { '0.11': '35c2bcc13', latest: LATEST_RELEASE }

export class Release {
  readonly api: ControlPlane
  readonly kubelet: Kubelet

  constructor(api: ControlPlane, kubelet: Kubelet) {
    this.api = api
    this.kubelet = kubelet
  }

  /** Returns the path of a released chart. */
  packChart(version: keyof typeof RELEASED): string {
    const chart = join(this.api.host.folder, `chart-${version}.tgz`)
    execFileSync('git', ['archive', `--output=${chart}`, `${RELEASED[version]}:deploy/helm`], { cwd: ROOT })
    return chart
  }

  upgrade(...args: string[]): Promise<string> {
    console.log(`${Math.round(process.uptime())} s: helm upgrade ${args.join(' ').slice(0, 100)}`)
    return this.api.helm('upgrade', 'shop', CHART, '--reuse-values', ...WAIT, ...args)
  }

  /** Returns Helm's output. */
  async refusedUpgrade(...args: string[]): Promise<string> {
    const readSpec = async () => (await this.api.call<{ spec: object }>('GET', STATEFUL_SET)).spec
    const before = await readSpec()
    const output = await this.upgrade(...args).then(assert.fail, String)
    assert.deepEqual(await readSpec(), before)
    // Helm 4 prints a hook's log as one quoted string.
    return output.replaceAll('\\n', '\n')
  }

  async setSecret(name: string, stringData: Record<string, string>): Promise<void> {
    await this.api
      .call('POST', `${NAMESPACE}/secrets`, { metadata: { name }, stringData })
      .catch(() => this.api.call('PATCH', `${NAMESPACE}/secrets/${name}`, { data: null, stringData }))
    await this.kubelet.refreshVolumes()
  }

  /** Like `kubectl exec service/shop-odradek`. */
  exec(command: string): Promise<string> {
    const [name] = [...this.kubelet.ready.keys()].sort()
    return this.kubelet.container(name).exec('bash', '-c', command)
  }

  odradek(args: string): Promise<string> {
    return this.exec(`odradek ${args} -b ${SERVICE}:9092 --command-config /tmp/client.properties`)
  }

  /** Runs the commands that the chart has printed and that start with `prefix`. */
  async followSteps(output: string, prefix: string): Promise<void> {
    const commands = output.match(new RegExp(`(?<=kubectl exec .* -- )${prefix}.*`, 'g')) ?? assert.fail(output)
    for (const command of commands) await this.exec(command)
  }

  async whenReady(count: number): Promise<void> {
    await eventually(() => assert.equal(this.kubelet.ready.size, count), 120_000)
  }
}

/** This process must have its own network, UTS and mount namespaces. It exits when the scenario ends. */
export async function runScenario(scenario: (release: Release) => Promise<void>): Promise<never> {
  const network = await TestNetwork.create()
  network.join('kubelet')
  const image = join(network.folder, 'image')
  const api = new ControlPlane(await network.addHost('control-plane'))
  const kubelet = new Kubelet(api, network, image)
  try {
    buildImage(image)
    await api.start()
    await Promise.race([kubelet.run(), scenario(new Release(api, kubelet))])
  } catch (error) {
    console.error(kubelet.describe(), error)
    process.exitCode = 1
  }
  await network[Symbol.asyncDispose]()
  process.exit()
}
