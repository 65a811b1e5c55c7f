// The services of the guides, on simulated brokers.
import assert from 'node:assert/strict'
import { backUp, openArchive } from '@odradek/backup'
import { Admin, openCluster } from '@odradek/client/internal'
import { DistributedHerder, handleRequest, Plugins, sleep } from '@odradek/connect'
import { MirrorMaker, parseRoutes } from '@odradek/mirror'
import { Registry } from '@odradek/registry-server'
import { RestService, readRestSettings } from '@odradek/rest-server'
import { SimulatedCluster } from '@odradek/testkit/cluster'
import { Jobs } from '../../../packages/services/registry-server/src/jobs.ts'
import { loginProperties } from '../../cluster/restricted/restrictions.ts'
import { awaitValue, COMPACTED, ONE, type Program, type Site, send } from './applications.ts'

// A simulation cannot wait for a module to load.
await new Jobs().load('AVRO')

export interface SimulatedSite extends Site {
  readonly cluster: SimulatedCluster
}

const STORAGE = { config: 'connect-configs', offset: 'connect-offsets', status: 'connect-status' }

const uncheckedTopics = (topics: readonly string[]) =>
  Object.fromEntries(topics.map((name) => [`DESCRIBE_CONFIGS TOPIC ${name}`, 'its cleanup policy is not checked']))

const connect: Program<SimulatedSite> = {
  name: 'connect',
  grants: [
    { role: 'connect-worker', names: { group: ['workers'], topic: Object.values(STORAGE) } },
    { role: 'producer', names: { topic: ['lines'] } },
    { role: 'consumer', names: { topic: ['letters'], group: ['connect-sink'] } }
  ],
  topics: { lines: ONE, letters: ONE },
  ownTopics: Object.fromEntries(Object.values(STORAGE).map((name) => [name, COMPACTED])),
  unreported: { 'CREATE TOPIC lines': 'the topic exists', ...uncheckedTopics(Object.values(STORAGE)) },
  prepare: ({ root }) => send(root, 'letters', 'hello'),
  async run(site) {
    const { world, brokers } = site.login
    const written: unknown[] = []
    const plugins = new Plugins()
    plugins.add({
      type: 'sink',
      name: 'sink',
      version: '1',
      open: () => ({ write: (records) => void written.push(...records) })
    })
    plugins.add({
      type: 'source',
      name: 'source',
      version: '1',
      isExactlyOnce: () => true,
      async *read({ signal }) {
        yield { topic: 'lines', value: 'line', partition: { file: 'a' }, offset: { at: 1 } }
        await sleep(world, 3_600_000, signal)
      }
    })

    const worker = {
      'key.converter': 'StringConverter',
      'value.converter': 'StringConverter',
      'group.id': 'workers',
      'exactly.once.source.support': 'enabled',
      'offset.storage.partitions': '1',
      ...Object.fromEntries(
        Object.entries(STORAGE).flatMap(([kind, name]) => [
          [`${kind}.storage.topic`, name],
          [`${kind}.storage.replication.factor`, '1']
        ])
      )
    }
    const clients = { 'bootstrap.servers': brokers.join(), ...loginProperties('connect') }
    const herder = new DistributedHerder({
      world,
      kafka: site.kafka,
      worker,
      plugins,
      workerId: 'w',
      clients,
      url: undefined
    })
    await herder.start()

    for (const [name, config] of Object.entries({ source: {}, sink: { topics: 'letters' } })) {
      const body = JSON.stringify({ 'connector.class': name, ...config })
      const url = `/connectors/${name}/config`
      const response = await handleRequest(herder, { method: 'PUT', url, contentType: 'application/json', body })
      assert.equal(response.status, 201, JSON.stringify(response.body))
    }
    await awaitValue(site, 'lines', 'line')
    await site.until(() => written.length > 0)
    await herder.stop()

    // A worker checks the settings of its topics only if it has not created them.
    const next = new DistributedHerder({
      world,
      kafka: site.kafka,
      worker,
      plugins,
      workerId: 'w',
      clients,
      url: undefined
    })
    await next.start()
    await next.stop()
  }
}

/** Copies a topic, a later partition and setting, a group and optionally an ACL. The other cluster has no restrictions. */
async function mirror(
  site: SimulatedSite,
  restricted: 'west' | 'east',
  username: string,
  copiesAcls = false
): Promise<void> {
  const settings = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS'
  }
  const other = await SimulatedCluster.create(site.cluster.sim, { name: 'other', settings })
  const [west, east] = restricted === 'west' ? [site.cluster, other] : [other, site.cluster]
  await west.createTopics({ orders: 1 })
  await send(west.kafka, 'orders', 'tea', 'jam')
  await west.admin.alterConsumerGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 2 }])
  const reader = { resourceType: 'TOPIC', principal: 'User:reader', operation: 'READ' } as const
  await west.admin.createAcls([{ ...reader, resourceName: 'orders' }])

  const login = Object.entries({ ...loginProperties(username), 'bootstrap.servers': site.login.brokers.join() })
  const often = [
    'refresh.topics',
    'refresh.groups',
    'sync.topic.configs',
    'sync.topic.acls',
    'emit.checkpoints',
    'sync.group.offsets'
  ]
  const properties = {
    clusters: 'west,east',
    'west.bootstrap.servers': other.brokers.join(),
    'east.bootstrap.servers': other.brokers.join(),
    ...Object.fromEntries(login.map(([name, value]) => [`${restricted}.${name}`, value])),
    'west->east.enabled': 'true',
    'sync.group.offsets.enabled': 'true',
    ...(copiesAcls && { 'sync.topic.acls.enabled': 'true' }),
    'offset.flush.interval.ms': '1000',
    'offset.storage.partitions': '1',
    ...Object.fromEntries(often.map((name) => [`${name}.interval.seconds`, '2']))
  }
  const start = async () => {
    const maker = new MirrorMaker(site.login.world, '1', parseRoutes(properties))
    await maker.start()
    return maker
  }
  const first = await start()
  await site.until(async () => (await east.values('west.orders')).length === 2)
  await site.until(async () => (await east.admin.listConsumerGroupOffsets(['billing'])).get('billing')?.offsets.size)
  await first.stop()

  const second = await start()
  await west.admin.createPartitions({ orders: 2 })
  await west.admin.incrementalAlterConfigs([
    { type: 'TOPIC', name: 'orders', ops: [{ name: 'segment.ms', value: '9000000' }] }
  ])
  await site.until(async () => {
    const [{ partitions }] = (await east.admin.describeTopics(['west.orders'])).values()
    const [{ entries }] = (await east.admin.describeConfigs([{ type: 'TOPIC', name: 'west.orders' }])).values()
    const acls = await east.admin.describeAcls(reader)
    return (
      partitions.length === 2 && entries.get('segment.ms')?.value === '9000000' && acls.length === Number(copiesAcls)
    )
  })
  await second.stop()
}

const mirrorStorage = (alias: string) =>
  ['odradek-configs', 'offsets', 'odradek-status'].map((kind) => `mm2-${kind}.${alias}.internal`)

const mirrorTopics = (alias: string) => ({
  ...Object.fromEntries(mirrorStorage(alias).map((name) => [name, COMPACTED])),
  heartbeats: COMPACTED
})

const mirrorSource: Program<SimulatedSite> = {
  name: 'mirrorSource',
  grants: [{ role: 'mirror-source', names: { topic: ['orders'], group: ['billing'], target: ['east'] } }],
  ownTopics: { ...mirrorTopics('east'), 'mm2-offset-syncs.east.internal': COMPACTED },
  hiding: ['READ TOPIC orders', 'DESCRIBE GROUP billing'],
  unreported: uncheckedTopics(mirrorStorage('east')),
  run: (site) => mirror(site, 'west', 'mirrorSource')
}

const mirrorTarget: Program<SimulatedSite> = {
  name: 'mirrorTarget',
  grants: [{ role: 'mirror-target', names: { source: ['west'], group: ['billing'] } }],
  ownTopics: { ...mirrorTopics('west'), 'west.checkpoints.internal': COMPACTED },
  unreported: uncheckedTopics(mirrorStorage('west')),
  // The reconciler would undo the copied settings of a declared topic.
  prepare: ({ cluster }) => cluster.createTopics({ 'west.orders': 1, 'west.heartbeats': 1 }),
  run: (site) => mirror(site, 'east', 'mirrorTarget')
}

const mirrorAcls: Program<SimulatedSite> = {
  ...mirrorTarget,
  name: 'mirrorAcls',
  grants: [...mirrorTarget.grants, { role: 'mirror-acls', names: {} }],
  run: (site) => mirror(site, 'east', 'mirrorAcls', true)
}

const registry: Program<SimulatedSite> = {
  name: 'registry',
  grants: [{ role: 'schema-registry', names: {} }],
  ownTopics: { _schemas: COMPACTED },
  refusal: /_schemas: Policy: retention.ms/,
  unreported: { 'DESCRIBE GROUP schema-registry': 'the check is skipped' },
  async run({ kafka, login: { world } }) {
    // The second registry finds that the topic has had a writer.
    for (const [at, type] of ['int', 'string'].entries()) {
      const server = new Registry({ kafka, world })
      const body = JSON.stringify({ schema: JSON.stringify(type) })
      const headers = { 'content-type': 'application/json' }
      const response = await server.handle({ method: 'POST', url: `/subjects/${type}/versions`, headers, body })
      assert.equal(JSON.parse(response.body).id, at + 1, response.body)
      await server.close()
    }
  }
}

const http: Program<SimulatedSite> = {
  name: 'http',
  grants: [{ role: 'http-service', names: { topic: ['news'] } }],
  topics: { news: COMPACTED },
  unreported: { 'DESCRIBE_CONFIGS TOPIC news': 'gaps are not detected' },
  async run({ login: { world, ...client } }) {
    const service = new RestService({ settings: readRestSettings({}), client, world })
    const ask = async (method: string, query: string, sent?: object) => {
      const { status, body } = await service.handle({
        method,
        url: `/api/topics/news/records${query}`,
        headers: { host: 'localhost', 'content-type': 'application/json' },
        address: '10.0.0.1',
        body: (async function* () {
          if (sent !== undefined) yield Buffer.from(JSON.stringify(sent))
        })(),
        signal: new AbortController().signal
      })
      assert.equal(status, 200, String(body))
      return String(body)
    }
    await ask('POST', '', { key: 'ann', value: 'tea' })
    assert.match(await ask('GET', '?from=earliest'), /tea/)
  }
}

const backup: Program<SimulatedSite> = {
  name: 'backup',
  grants: [{ role: 'backup', names: {} }],
  topics: { orders: ONE },
  async prepare({ root, cluster }) {
    await send(root, 'orders', 'tea')
    await cluster.admin.alterConsumerGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 1 }])
    await root.queue('mail').add('hello')
    const stop = new AbortController()
    await root.queue('mail').work(() => stop.abort(), { signal: stop.signal })
  },
  async run({ login }) {
    const { world } = login
    const cluster = openCluster(
      { 'bootstrap.servers': login.brokers.join(), ...loginProperties('backup') },
      world.logger,
      world
    )
    await using admin = new Admin(cluster)
    const archive = openArchive(world, '/backups', new AbortController().signal)
    const reporter = { warn: (message: string) => world.logger.log('WARN', 'backup', message), progress() {} }
    const { problems } = await backUp({ cluster, admin, archive, reporter })
    assert.equal(problems.join('\n'), '')
  }
}

export const SERVICES = [connect, mirrorSource, mirrorTarget, mirrorAcls, registry, http, backup]
