// `odradek start --join`, against a cluster and with a broker that are plain objects.
import assert from 'node:assert/strict'
import fs, { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { OdradekError } from '@odradek/base'
import { BrokerServer } from '@odradek/broker'
import { Kafka } from '@odradek/client'
import { adminConfigDefinitions, type BrokerConfig } from '@odradek/config'
import { freePort } from '@odradek/testkit/ports'
import { type StartBrokerOptions, startBroker } from '../src/start-broker.ts'
import type { JoinOptions } from '../src/start-options.ts'
import { fakeProcessEvents, fakeTime, occupyPort, shareMocks, temporaryFolder, turn } from './fakes.ts'

const host = '127.0.0.1'
const CLUSTER_ID = `${'B'.repeat(21)}A`
const outcomes = (errors = new Map()) => ({ outcomes: async () => ({ values: new Map(), errors }) })

function fakeCluster(port: number) {
  const changes: string[] = []
  const state = { controller: { name: 'CONTROLLER', host, port }, settings: {}, isStatic: false, claimed: '' }
  const leader = { replicaId: 1, replicaDirectoryId: CLUSTER_ID, lastCaughtUpTimestamp: 0, lastFetchTimestamp: 0 }
  const admin = {
    describeCluster: async () => ({
      clusterId: CLUSTER_ID,
      nodes: [
        { id: 1, host, port },
        { id: 2, host, port, isFenced: true }
      ]
    }),
    describeMetadataQuorum: async () => ({
      leaderId: 1,
      voters: [leader],
      observers: [],
      nodes: [{ nodeId: 1, listeners: [state.controller] }]
    }),
    describeFeatures: async () => ({
      finalizedFeatures: new Map([['kraft.version', { maxVersionLevel: state.isStatic ? 0 : 1 }]])
    }),
    listPartitionReassignments: async () => new Map(),
    listTopics: async () => new Map(),
    describeTopics: () => outcomes(),
    async describeConfigs() {
      const settings = Object.entries({ 'security.inter.broker.protocol': 'PLAINTEXT', ...state.settings })
      return [
        { entries: new Map(settings.map(([name, value]) => [name, { name, value, source: 'STATIC_BROKER_CONFIG' }])) }
      ]
    },
    createTopics([{ name }]: { name: string }[]) {
      if (name.at(-1) === state.claimed)
        return outcomes(
          new Map([[name, Object.assign(new OdradekError('USAGE', ''), { code: 'TOPIC_ALREADY_EXISTS' })]])
        )
      changes.push(`claim ${name.at(-1)}`)
      return outcomes()
    },
    deleteTopics([name]: string[]) {
      changes.push(`release ${name.at(-1)}`)
      return outcomes()
    },
    addRaftVoter: async (id: number, directoryId: string) => void changes.push(`vote ${id} ${directoryId}`)
  }
  return { admin, state, changes }
}

async function setUp(t: TestContext) {
  const [data, signals] = [temporaryFolder(t), fakeProcessEvents(t)]
  const cluster = fakeCluster(await occupyPort(t))
  const configs: BrokerConfig[] = []
  const printed: string[] = []
  t.mock.method(console, 'log', (line: string) => printed.push(line))
  t.mock.method(Kafka.prototype, 'admin', () => cluster.admin)
  t.mock.method(BrokerServer, 'start', async ({ config }: { config: BrokerConfig }) => {
    configs.push(config)
    return { config, listeners: [{ host, port: 9092 }], shutdown: async () => {} }
  })
  const stop = () => signals.emit('SIGTERM')
  const start = (joining: Partial<JoinOptions> = {}, options: Partial<StartBrokerOptions> = {}) => {
    signals.removeAllListeners('SIGTERM')
    return startBroker({
      config: undefined,
      overrides: new Map(),
      data,
      port: 9092,
      host: undefined,
      brokers: 1,
      isEphemeral: false,
      isSecure: false,
      logLevel: 'OFF',
      defaultConsole: { host, port: 0 },
      join: {
        address: `${host}:${cluster.state.controller.port}`,
        replaced: undefined,
        clientFile: undefined,
        isDryRun: false,
        ...joining
      },
      onStarted: () => cluster.changes.push('started') && stop(),
      ...options
    })
  }
  const assertUnchanged = () => assert.deepEqual([readdirSync(data), cluster.changes, configs], [[], [], []])
  const roles = () => configs.map((config) => `${config.nodeId} ${config.textOf('process.roles')}`)
  return { ...cluster, data, configs, printed, start, stop, roles, assertUnchanged }
}

test('a dry run claims no id, formats nothing and starts nothing', async (t) => {
  const { start, data, printed, assertUnchanged } = await setUp(t)
  assert.equal(await start({ isDryRun: true }, { isVoter: true, data: join(data, 'new') }), 0)
  assert.deepEqual(printed, [`This machine would join cluster ${CLUSTER_ID} as node 3, with a vote.`])
  assertUnchanged()
})

test('a node that does not fit its cluster is refused before any change', async (t) => {
  const { start, state, admin, assertUnchanged } = await setUp(t)
  const fitting = { ...state }
  const rows: [object, RegExp, Partial<JoinOptions>?][] = [
    [{ settings: { 'inter.broker.listener.name': 'inner' } }, /listener inner between brokers/],
    [{ settings: { 'security.inter.broker.protocol': 'SSL' } }, /listener SSL between brokers/],
    [{ settings: { 'authorizer.class.name': 'any' } }, /an authorizer/],
    [{ settings: { 'remote.log.storage.system.enable': 'true' } }, /tiered storage/],
    [{ controller: { ...state.controller, name: 'QUORUM' } }, /listener QUORUM for controllers/],
    [{ controller: { ...state.controller, port: await freePort() } }, /cannot be reached/],
    [{}, /only on its own machine/, { address: 'other.invalid:9092' }]
  ]
  for (const [change, message, joining] of rows) {
    Object.assign(state, fitting, change)
    await assert.rejects(start(joining), { code: 'JOIN_REFUSED', message })
  }
  await assert.rejects(start({}, { overrides: new Map([['node.id', '2']]) }), /add --replace 2/)
  for (const code of ['REQUEST_TIMED_OUT', 'SASL_AUTHENTICATION_FAILED', 'CLUSTER_AUTHORIZATION_FAILED', 'OTHER']) {
    admin.describeCluster = () => Promise.reject({ errors: new Map([['', { code }]]) })
    await assert.rejects(start(), { code: code === 'OTHER' ? code : 'JOIN_REFUSED' })
  }
  assertUnchanged()
})

test('the folder of another cluster, and logs without their metadata, are refused', async (t) => {
  const { start, data, changes } = await setUp(t)
  writeFileSync(join(data, 'meta.properties'), `version=1\nnode.id=3\ncluster.id=${'C'.repeat(21)}A\n`)
  await assert.rejects(start(), /holds another cluster/)
  await assert.rejects(
    start({}, { overrides: new Map([['metadata.log.dir', join(data, 'unmounted')]]) }),
    /mount that disk/
  )
  assert.deepEqual([changes, readdirSync(data)], [[], ['meta.properties']])
})

test('a node keeps the id that it has claimed, after an interrupted join and while the cluster is away', async (t) => {
  const { start, data, state, admin, changes, configs, roles } = await setUp(t)
  Object.assign(state, { claimed: '3', settings: { 'min.insync.replicas': '2' } })
  await start()
  rmSync(join(data, 'joined.json'))
  await start()
  admin.describeCluster = async () => assert.fail()
  await start()
  assert.deepEqual(changes, ['claim 4', ...Array(3).fill(['release 4', 'started']).flat()])
  assert.deepEqual(roles(), Array(3).fill('4 broker'))
  assert.deepEqual(
    [configs[2].get('min.insync.replicas'), configs[2].quorumBootstrapServers],
    [2, [{ host, port: state.controller.port }]]
  )
})

test('a later wish for a vote is kept, except after a dry run, and the start is reported after the vote', async (t) => {
  const { start, data, changes, roles } = await setUp(t)
  await start({ replaced: 2 })
  await start({ isDryRun: true }, { isVoter: true })
  await start()
  await start({}, { overrides: new Map([['process.roles', 'broker,controller']]) })
  await start()
  assert.deepEqual(roles(), ['2 broker', '2 broker', '2 broker,controller', '2 broker,controller'])
  const directoryId = /directory.id=(.*)/.exec(readFileSync(join(data, 'meta.properties'), 'utf8'))?.[1]
  assert.deepEqual([changes[0], changes.slice(-2)], ['release 2', [`vote 2 ${directoryId}`, 'started']])
})

test('a wish for a vote in a static quorum does not spoil later starts', async (t) => {
  const { start, state, roles } = await setUp(t)
  state.isStatic = true
  await start()
  await assert.rejects(start({}, { isVoter: true }), /controller.quorum.voters/)
  await start()
  assert.deepEqual(roles(), ['3 broker', '3 broker'])
})

test("a file's quorum of one local node gives way to that of the cluster, and its node.id counts", async (t) => {
  const { start, data, state, configs, roles } = await setUp(t)
  const config = join(data, 'server.properties')
  for (const [servers, expected] of [
    ['localhost:1', `${host}:${state.controller.port}`],
    ['localhost:1,localhost:2'],
    ['a.invalid:1']
  ]) {
    writeFileSync(
      config,
      `node.id=8\nlisteners=PLAINTEXT://${host}:9092\ncontroller.quorum.bootstrap.servers=${servers}`
    )
    await start({}, { config, overrides: new Map([['log.dirs', join(data, 'logs')]]) })
    assert.deepEqual(
      [roles().at(-1), configs.at(-1)?.textOf('controller.quorum.bootstrap.servers')],
      ['8 broker', expected ?? servers]
    )
  }
})

for (const [refusals, name] of [
  [2, 'until it is given'],
  [30, '30 times, and the node then runs without it']
] as const)
  test(`a vote is requested ${name}`, async (t) => {
    const { start, admin, printed } = await setUp(t)
    const pass = fakeTime(t)
    const times: number[] = []
    admin.addRaftVoter = async () => {
      if (times.push(performance.now()) > refusals) return
      void turn().then(() => pass(1000))
      throw new Error('no leader')
    }
    await start({}, { isVoter: true })
    await turn()
    assert.deepEqual(
      times,
      Array.from({ length: Math.min(refusals + 1, 30) }, (_, index) => index * 1000)
    )
    assert.equal(printed.at(-1)?.startsWith('WARNING'), refusals === 30)
  })

test('a node that stops while it waits for its vote closes its client, and reports no start', async (t) => {
  const { start, stop, admin, changes, printed } = await setUp(t)
  const closes = t.mock.method(Kafka.prototype, 'close').mock
  admin.addRaftVoter = () => new Promise(stop)
  await start({}, { isVoter: true })
  await turn()
  assert.deepEqual([changes, printed.length, closes.callCount()], [['claim 3', 'release 3'], 1, 2])
})

test('without --join, a foreign folder stays unchanged, and a node of another quorum starts no cluster of its own', async (t) => {
  const { start, data } = await setUp(t)
  const alone = { join: undefined }
  for (const setting of [
    ['controller.quorum.bootstrap.servers', 'a.invalid:1'],
    ['controller.quorum.voters', `1@${host}:9093,2@a.invalid:1`]
  ] as const)
    await start({}, { ...alone, overrides: new Map([setting]) })
  writeFileSync(join(data, 'photo'), '')
  await assert.rejects(start({}, alone), /holds files but no meta.properties/)
  await assert.rejects(start({}, { ...alone, data: join(data, 'photo') }), { code: 'STORAGE_NO_DIRECTORY' })
  mkdirSync(join(data, 'node-1'))
  await assert.rejects(start({}, alone), /holds a cluster/)
  await start({}, { ...alone, isEphemeral: true })
  assert.deepEqual(readdirSync(data), ['node-1', 'photo'])
})

test('a node with the authorizer of its cluster joins with the credentials of its file, and later also asks itself', async (t) => {
  const { start, state, admin } = await setUp(t)
  const settings = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }
  state.settings = settings
  const clientFile = join(temporaryFolder(t), 'client.properties')
  writeFileSync(clientFile, 'security.protocol=SSL\nbootstrap.servers=a.invalid:1\nacks=1')
  const clients: string[] = []
  Kafka.prototype.admin = function (this: Kafka, options = {}) {
    const resolved = this.resolve<Record<string, unknown>>('admin', adminConfigDefinitions, options).settings
    clients.push(`${resolved['security.protocol']} ${resolved['bootstrap.servers']}`)
    return admin as never
  }
  await start({ clientFile }, { overrides: new Map(Object.entries(settings)) })
  const given = `SSL ${host}:${state.controller.port}`
  assert.deepEqual(clients, [given, `${given},${host}:9092`])
})

test('a join whose format has failed is not remembered', async (t) => {
  const { start, data, roles } = await setUp(t)
  const [metadata, logs] = ['metadata', 'logs'].map((name) => join(data, name))
  const overrides = new Map([
    ['log.dirs', logs],
    ['metadata.log.dir', metadata]
  ])
  for (const path of [metadata, join(logs, 'meta.properties.tmp')]) mkdirSync(path, { recursive: true })
  const options = { data: join(data, 'unused'), overrides }
  await assert.rejects(start({}, options), /EISDIR|EPERM/)
  assert.ok(!readdirSync(metadata).includes('joined.json'))
  rmSync(logs, { recursive: true })
  await start({}, options)
  assert.deepEqual([roles(), readdirSync(logs).includes('meta.properties')], [['3 broker'], true])
})

test('what a node has learnt at its join is synced before it gets its name', async (t) => {
  const { start, data } = await setUp(t)
  const writes = t.mock.method(fs, 'writeFileSync').mock
  shareMocks(t)
  await start()
  const own = writes.calls
    .map(({ arguments: [path, , options] }) => [path, options])
    .filter(([path]) => String(path).includes('joined'))
  assert.deepEqual(own, [[join(data, 'joined.json.tmp'), { flush: true }]])
})
