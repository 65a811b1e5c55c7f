// Runs each service or pod on a host of its own. A new container has a new address, and its name resolves only once it
// runs.
import { randomBytes } from 'node:crypto'
import { eventually } from '@odradek/testkit'
import type { TestHost, TestNetwork } from '@odradek/testkit/hosts'
import { Container } from './container.ts'
import { curl } from './hosts/programs.ts'
import type { Service } from './manifests.ts'

export class Deployment implements AsyncDisposable {
  /** The host of probes and clients. */
  readonly outside: TestHost
  readonly #image: string
  readonly #network: TestNetwork
  readonly #containers = new Map<Service, Container>()

  constructor(image: string, network: TestNetwork, outside: TestHost) {
    this.#image = image
    this.#network = network
    this.outside = outside
  }

  container(service: Service): Container {
    return this.#containers.get(service) as Container
  }

  /** Resolves when their probes have passed. */
  async start(...services: Service[]): Promise<void> {
    await Promise.all(services.map((service) => this.#start(service)))
  }

  async #start(service: Service): Promise<void> {
    const { name, sharedName, probeCommand, httpProbe } = service
    const host = await this.#network.addHost(service.hostname ?? randomBytes(6).toString('hex'), [])
    const container = new Container(this.#image, host, service)
    this.#containers.set(service, container)
    await container.main.printed(/INFO|WARN|http:/)
    this.#network.publish({ [name]: [host.address] })
    await container.main.printed(/Kafka Server started|http:\S+:9080/)
    if (probeCommand !== undefined) await eventually(() => container.exec(...probeCommand), 60_000)
    if (httpProbe !== undefined)
      await eventually(() => curl(this.outside, `http://${name}:${httpProbe.port}${httpProbe.path}`), 90_000)
    if (sharedName === undefined) return
    const members = [...this.#containers].filter(([other]) => other.sharedName === sharedName)
    this.#network.publish({ [sharedName]: members.map(([, member]) => member.host.address) })
  }

  /** Rejects unless the Job succeeds. */
  async runJob(job: Service): Promise<void> {
    await new Container(this.#image, await this.#network.addHost(job.name), job).main.result()
  }

  /** Returns the exit code. */
  async stop(service: Service, signal: 'SIGTERM' | 'SIGKILL'): Promise<number | null> {
    const container = this.container(service)
    const code = await container.stop(signal)
    this.#network.publish({ [service.name]: [] })
    await this.#network.remove(container.host)
    return code
  }

  describe(): string {
    return Array.from(this.#containers, ([{ name }, { main }]) => `---- ${name}\n${main.output.slice(-3000)}`).join(
      '\n'
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const container of this.#containers.values()) await container.stop('SIGKILL')
  }
}
