// Stands in for the scheduler, the kubelet and DNS. It runs each pod from the image on its own host, reports the results
// of its probes, and serves its log. Kubernetes' controllers decide which pods exist. A crashed pod is not restarted.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { TestHost, TestNetwork } from '@odradek/testkit/hosts'
import { Container } from '../container.ts'
import { type ControlPlane, NAMESPACE } from './control-plane.ts'
import { type Pod, type PodContainer, type Probe, resolveContainer, writeVolumes } from './pod-spec.ts'

export const SERVICE = 'shop-odradek.data.svc'
const ZONES = ['a', 'b', 'c']
const KUBELET_PORT = 10250
const POLL_MS = 500

export class Kubelet {
  /** The addresses of the ready pods, by name. */
  readonly ready: Map<string, string> = new Map()
  /** The folders of further images, by name. Any other name means the image of these sources. */
  readonly images: Map<string, string> = new Map()
  brokerStartCount = 0
  readonly #api: ControlPlane
  readonly #network: TestNetwork
  readonly #image: string
  readonly #containers = new Map<string, Container>()
  #pods: Pod[] = []

  constructor(api: ControlPlane, network: TestNetwork, image: string) {
    this.#api = api
    this.#network = network
    this.#image = image
  }

  /** Runs until the process exits, and rejects if a pod cannot be run. */
  async run(): Promise<never> {
    const pem = readFileSync(this.#api.certificate)
    createServer({ key: pem, cert: pem }, ({ url = '' }, response) => {
      response.end(this.#containers.get(url.split('/')[3])?.main.output)
    }).listen(KUBELET_PORT)
    const addresses = [{ type: 'InternalIP', address: networkInterfaces().eth0?.[0].address }]
    for (const zone of ZONES) {
      const metadata = { name: zone, labels: { 'topology.kubernetes.io/zone': `zone-${zone}` } }
      await this.#api.call('POST', '/api/v1/nodes', { metadata, status: { addresses } })
    }

    const failure = Promise.withResolvers<never>()
    for (;;) {
      const known = new Set(this.#pods.map(({ metadata }) => metadata.uid))
      this.#pods = (await this.#api.call<{ items: Pod[] }>('GET', `${NAMESPACE}/pods`)).items
      for (const pod of this.#pods) if (!known.has(pod.metadata.uid)) this.#runPod(pod).catch(failure.reject)
      await Promise.race([sleep(POLL_MS), failure.promise])
    }
  }

  container(podName: string): Container {
    return this.#containers.get(podName) ?? assert.fail(`The pod ${podName} has not started`)
  }

  /** Mounted Secrets change while a pod runs. */
  async refreshVolumes(): Promise<void> {
    for (const pod of this.#pods) await writeVolumes(this.#api, pod)
  }

  describe(): string {
    return Array.from(this.#containers, ([name, { main }]) => `---- ${name}\n${main.output.slice(-2500)}`).join('\n')
  }

  async #runPod(pod: Pod): Promise<void> {
    const { name } = pod.metadata
    const path = `${NAMESPACE}/pods/${name}`
    const isJob = pod.spec.restartPolicy === 'Never'
    pod.spec.nodeName = ZONES[isJob ? 0 : Number(name.split('-').at(-1)) % ZONES.length]
    await this.#api.call('POST', `${path}/binding`, { metadata: { name }, target: { name: pod.spec.nodeName } })

    const host = await this.#network.addHost(name, isJob ? [] : [`${name}.${pod.spec.subdomain}.data.svc`])
    for (const init of pod.spec.initContainers ?? []) await (await this.#start(pod, host, init)).main.result()
    const container = await this.#start(pod, host, pod.spec.containers[0])
    if (isJob) {
      const phase = (await container.main.ended) === 0 ? 'Succeeded' : 'Failed'
      await this.#api.call('PATCH', `${path}/status`, { status: { phase } })
      return await this.#network.remove(host)
    }

    this.brokerStartCount++
    await this.#probeUntilDeleted(pod, container)
    await passes(container, pod.spec.containers[0].lifecycle?.preStop)
    await container.stop('SIGTERM')
    this.#network.publish({ [`${name}.${pod.spec.subdomain}.data.svc`]: [] })
    await this.#network.remove(host)
    await this.#api.call('DELETE', `${path}?gracePeriodSeconds=0`)
  }

  async #start(pod: Pod, host: TestHost, spec: PodContainer): Promise<Container> {
    const { command, variables, volumes } = await resolveContainer(this.#api, pod, spec)
    // All containers share a compile cache, which saves CPU time at each startup.
    const container = new Container(this.images.get(spec.image) ?? this.#image, host, {
      command,
      variables: { ...variables, NODE_COMPILE_CACHE: '/home/appuser' },
      volumes: { ...volumes, '/home/appuser': join(this.#network.folder, 'compile-cache') }
    })
    this.#containers.set(pod.metadata.name, container)
    return container
  }

  async #probeUntilDeleted({ metadata: { name, uid }, spec }: Pod, container: Container): Promise<void> {
    const [{ startupProbe, readinessProbe }] = spec.containers
    const report = async (isReady: boolean): Promise<void> => {
      if (isReady) this.ready.set(name, container.host.address)
      else this.ready.delete(name)
      this.#network.publish({ [SERVICE]: [...this.ready.values()] })
      const conditions = [{ type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime: new Date() }]
      await this.#api.call('PATCH', `${NAMESPACE}/pods/${name}/status`, { status: { phase: 'Running', conditions } })
    }

    let hasStarted = false
    while (this.#pods.some(({ metadata }) => metadata.uid === uid && metadata.deletionTimestamp === undefined)) {
      await sleep(POLL_MS)
      hasStarted ||= await passes(container, startupProbe)
      const isReady = hasStarted && (await passes(container, readinessProbe))
      if (isReady !== this.ready.has(name)) await report(isReady)
    }
    await report(false)
  }
}

/** The TCP probe of an earlier chart passes while the container runs. */
async function passes(container: Container, { exec, httpGet }: Probe = {}): Promise<boolean> {
  if (!container.main.isRunning) return false
  try {
    if (exec !== undefined) await container.exec(...exec.command)
    if (httpGet === undefined) return true
    const url = `http://${container.host.address}:${httpGet.port}${httpGet.path}`
    return (await fetch(url, { signal: AbortSignal.timeout(10_000) })).ok
  } catch {
    return false
  }
}
