// A schema registry and a Connect worker in virtual time. They keep their data in a cluster of their own, which the
// faults of a scenario spare.
import assert from 'node:assert/strict'
import { Registry, type Rights } from '@odradek/registry-server'
import { SimulatedCluster } from '@odradek/testkit/cluster'
import type { Simulation } from '@odradek/world/sim'
import { StandaloneHerder } from '../../../packages/services/connect/src/herder/standalone.ts'
import { OffsetStore } from '../../../packages/services/connect/src/offsets/offset-store.ts'
import { Plugins } from '../../../packages/services/connect/src/plugins.ts'
import { handleRequest } from '../../../packages/services/connect/src/rest/api.ts'
import { Jobs } from '../../../packages/services/registry-server/src/jobs.ts'
import { SETTINGS } from '../operator.ts'
import { describeSchema, type State } from './model.ts'

// The library of the format cannot be loaded in virtual time.
await new Jobs().load('AVRO')

type Serve = (
  request: { method: string; url: string; body: string },
  rights?: Rights
) => Promise<{ status: number; body: string }>

export class Services {
  readonly flags = '--registry http://registry --connect http://worker'
  /** Called for each request of a command that changes something. */
  onWrite = (): void => {}
  /** The registry gives commands no right on the subjects of this topic. */
  hiddenTopic: string | undefined
  readonly #servers: Record<'registry' | 'worker', Serve>

  private constructor(sim: Simulation, servers: Record<'registry' | 'worker', Serve>) {
    this.#servers = servers

    for (const [name, serve] of Object.entries(servers)) {
      sim.node(name).host.onRequest = async ({ method = 'GET', url, body = '' }) => {
        const { pathname, search } = new URL(url)
        const onlyAsks = method === 'GET' || /^\/(compatibility\/|connector-plugins\/|subjects\/\w+$)/.test(pathname)
        if (!onlyAsks || method === 'DELETE') this.onWrite()

        const rights: Rights = (_, topic) => topic === undefined || topic !== this.hiddenTopic
        const response = await serve({ method, url: pathname + search, body: String(body) }, rights)
        return { status: response.status, headers: {}, body: Buffer.from(response.body) }
      }
    }
  }

  static async start(sim: Simulation): Promise<Services> {
    const { kafka } = await SimulatedCluster.create(sim, { name: 'store', settings: SETTINGS })
    const { world } = sim.node('client')
    const registry = new Registry({ kafka, world, topic: '_schemas' })

    const plugins = new Plugins()
    plugins.add({
      type: 'source',
      name: 'idle',
      version: '1',
      settings: { webhook: { type: 'PASSWORD' } },
      check({ rate, webhook }) {
        assert.notEqual(rate, 'fast', 'rate must be a number')
        assert.ok(webhook?.includes(':') ?? true, `${webhook} is not a URL`)
      },
      tasks: () => [],
      async *read() {}
    })
    plugins.add({
      type: 'transformation',
      name: 'Seal',
      version: '1',
      settings: { pin: { type: 'PASSWORD' } },
      create: () => (record) => record
    })
    const offsets = new OffsetStore({ load: async () => new Map(), write: async () => {} })
    const worker = { 'key.converter': 'StringConverter', 'value.converter': 'StringConverter' }
    const herder = new StandaloneHerder({ world, kafka, worker, plugins, workerId: 'worker', offsets })
    await herder.start()

    const contentType = 'application/json'
    return new Services(sim, {
      registry: (request, rights) => registry.handle({ ...request, headers: { 'content-type': contentType } }, rights),
      async worker(request) {
        const { status, body } = await handleRequest(herder, { ...request, headers: {}, contentType })
        return { status, body: JSON.stringify(body) ?? '' }
      }
    })
  }

  /** A request by hand, such as `GET /subjects`. It must succeed. */
  async call(server: 'registry' | 'worker', line: string, body?: object) {
    const [method, url] = line.split(' ')
    const response = await this.#servers[server]({ method, url, body: JSON.stringify(body) ?? '' })
    assert.ok(response.status < 300, `${line}: ${response.body}`)
    return JSON.parse(response.body || 'null')
  }

  async read(): Promise<State> {
    const state: State = {}
    for (const { subject, version } of await this.call('registry', 'GET /schemas?deleted=true')) {
      state[`last ${subject}`] = String(Math.max(version, Number(state[`last ${subject}`] ?? 0)))
    }

    for (const { subject, version, schema, references } of await this.call('registry', 'GET /schemas')) {
      const all: { name: string; type: string }[] = JSON.parse(schema).fields
      const fields = [all[0].type, ...all.flatMap(({ name, type }) => (type === 'item' ? [] : name))].join(' ')
      state[`schema ${subject} ${version}`] = describeSchema({ fields, itemVersion: references?.[0]?.version })
    }

    for (const name of await this.call('worker', 'GET /connectors')) {
      const { name: _, 'connector.class': __, ...configs } = await this.call('worker', `GET /connectors/${name}/config`)
      const { connector } = await this.call('worker', `GET /connectors/${name}/status`)
      const facts = { ...configs, state: connector.state.toLowerCase() }
      for (const [fact, value] of Object.entries(facts)) state[`connector ${name} ${fact}`] = String(value)
    }
    return state
  }
}
