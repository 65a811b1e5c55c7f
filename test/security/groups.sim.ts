// Groups in ACLs, with real clients and a cluster whose controller has no claim, so that brokers forward the groups.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { backUp, type Job, openArchive, restore } from '@odradek/backup'
import { createPrng } from '@odradek/base'
import { type AclBinding, Kafka, type SaslOptions } from '@odradek/client'
import { Admin, openCluster } from '@odradek/client/internal'
import { simulate, testSeeds } from '@odradek/testkit'
import { placeNode, SimBroker } from '@odradek/testkit/broker'
import { CALM } from '@odradek/testkit/cluster'
import type { Simulation } from '@odradek/world/sim'
import { watchPlan } from '../../packages/programs/server/src/console/node-console.ts'

const MODULES = 'org.apache.kafka.common.security'
const CLAIM = 'odradek.oauthbearer.groups.claim.name'
const AUDIT_LOG = '/data/audit.log'
const SETTINGS = {
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER,SCRAM-SHA-256',
  'listener.name.users.plain.sasl.jaas.config': `${MODULES}.plain.PlainLoginModule required user_ann="a" user_root="r";`,
  'listener.name.users.oauthbearer.sasl.jaas.config': `${MODULES}.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="nobody";`,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS;User:root',
  'delegation.token.secret.key': 'key',
  'odradek.audit.log': AUDIT_LOG
}
const PASSWORD = { mechanism: 'PLAIN', username: 'ann', password: 'a' } as const
const ROOT = { mechanism: 'PLAIN', username: 'root', password: 'r' } as const

type Settings = Readonly<Record<string, string>>
type Credentials = SaslOptions | { readonly jaas: string }

/** Node 1 is the controller. Each broker leads the topic `on-ID`. */
class Cluster {
  readonly sim: Simulation
  readonly nodes: SimBroker[]
  readonly root: Kafka

  constructor(sim: Simulation, ofBrokers: readonly Settings[]) {
    const brokers = ofBrokers.map((_, index) => index + 2)
    const layout = { brokers, voters: [1], hostOf: (id: number) => `node-${id}`, extraListener: 'USERS://:9094' }
    this.sim = sim
    this.nodes = [{}, ...ofBrokers].map((own, index) => {
      const advertised = `PLAINTEXT://node-${index + 1}:9092,USERS://node-${index + 1}:9094`
      const settings = { ...SETTINGS, ...own, ...(index > 0 && { 'advertised.listeners': advertised }) }
      return new SimBroker(sim, `node-${index + 1}`, { ...placeNode(layout, index + 1), ...settings })
    })
    this.root = this.connect(ROOT)
  }

  async start(): Promise<void> {
    for (const node of this.nodes) await node.format()
    await Promise.all(this.nodes.map(async (node) => Object.assign(node, { server: await node.startServer() })))
    const ids = this.nodes.slice(1).map((_, index) => index + 2)
    await this.root.admin().createTopics(ids.map((id) => ({ name: `on-${id}`, replicasAssignments: { 0: [id] } })))
  }

  connect(sasl: Credentials): Kafka {
    const scram = { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.mechanism': 'SCRAM-SHA-256' } as const
    const login = 'jaas' in sasl ? { ...scram, 'sasl.jaas.config': sasl.jaas } : { sasl }
    return new Kafka({ brokers: 'node-2:9094', ...login, world: this.sim.node('client').world })
  }

  /** `claims` is called for each authentication. */
  oauth(claims: () => object, lifetimeSeconds = 3600): SaslOptions {
    const token = (): string => {
      const iat = Math.floor(this.sim.node('client').world.clock.now() / 1000) - 1
      const parts = [{ alg: 'none' }, { sub: 'ann', iat, exp: iat + lifetimeSeconds, ...claims() }]
      return parts.map((part) => `${Buffer.from(JSON.stringify(part)).toString('base64url')}.`).join('')
    }
    return { mechanism: 'OAUTHBEARER', token }
  }

  /** A delegation token of Ann. */
  async delegate(requester: SaslOptions): Promise<Credentials> {
    await using kafka = this.connect(requester)
    const { tokenId, hmac } = await kafka.admin().createDelegationToken({ owner: 'User:ann' })
    await this.sleep(200)
    const options = `username="${tokenId}" password="${hmac.toString('base64')}" tokenauth=true`
    return { jaas: `${MODULES}.scram.ScramLoginModule required ${options};` }
  }

  async change(action: 'createAcls' | 'deleteAcls', ...acls: AclBinding[]): Promise<void> {
    await using admin = this.root.admin()
    await admin[action](acls)
    await this.sleep(200)
  }

  async restart(id: number): Promise<void> {
    this.nodes[id - 1].kill()
    this.nodes[id - 1].node.restart()
    await this.nodes[id - 1].startServer()
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.sim.at(ms, 'sleep', resolve))
  }
}

async function run(ofBrokers: readonly Settings[], scenario: (cluster: Cluster) => Promise<void>): Promise<void> {
  await simulate(CALM, (sim) => {
    const cluster = new Cluster(sim, ofBrokers)
    return sim.complete(cluster.start().then(() => scenario(cluster)))
  })
}

function acl(permission: 'ALLOW' | 'DENY', principal: string, operation: AclBinding['operation']): AclBinding {
  const resource = { resourceType: 'TOPIC', resourceName: '*', patternType: 'LITERAL' } as const
  return { ...resource, principal, host: '*', operation, permission }
}

function isAllowed(call: Promise<unknown>): Promise<boolean> {
  return call.then(
    () => true,
    (error) => (error.code === 'TOPIC_AUTHORIZATION_FAILED' ? false : Promise.reject(error))
  )
}

async function mayWrite(kafka: Kafka, topic = 'on-2'): Promise<boolean> {
  await using producer = kafka.producer({ enableIdempotence: false })
  return await isAllowed(producer.send(topic, { value: 'a' }))
}

/** The broker forwards this request, and the controller authorizes it again. */
async function mayCreate(kafka: Kafka): Promise<boolean> {
  await using admin = kafka.admin()
  return await isAllowed(admin.createTopics([{ name: 'new' }], { validateOnly: true }))
}

const GROUPS = ['a', 'b']

interface Login {
  readonly name: string
  readonly kafka: Kafka
  readonly gainsFrom: readonly string[]
  readonly losesFrom: readonly string[]
}

/** Every way in which Ann can log in. */
async function logIn(cluster: Cluster): Promise<Login[]> {
  const ways = [
    ['password', PASSWORD, [], []],
    ['token without groups', cluster.oauth(() => ({})), [], []],
    ['token of a', cluster.oauth(() => ({ groups: 'a' })), ['a'], ['a']],
    ['token of both', cluster.oauth(() => ({ groups: GROUPS })), GROUPS, GROUPS],
    ['token that omits its groups', cluster.oauth(() => ({ hasgroups: true })), [], GROUPS]
  ] as const
  const logins: Login[] = []
  for (const [name, sasl, gainsFrom, losesFrom] of ways) {
    const delegated = cluster.connect(await cluster.delegate(sasl))
    logins.push({ name, kafka: cluster.connect(sasl), gainsFrom, losesFrom })
    logins.push({ name: `delegation token from a ${name}`, kafka: delegated, gainsFrom: [], losesFrom })
  }
  const kafka = cluster.connect(await cluster.delegate(ROOT))
  return [...logins, { name: 'delegation token from another user', kafka, gainsFrom: [], losesFrom: GROUPS }]
}

for (const seed of testSeeds(1, { isFixed: true })) {
  test(`every login follows the model, on the broker and on the controller (seed ${seed})`, () =>
    run([{ [CLAIM]: 'groups' }], async (cluster) => {
      const prng = createPrng(seed)
      const logins = await logIn(cluster)
      const rules = ['ALLOW Group:a', 'ALLOW User:ann', 'DENY Group:b', 'DENY Group:a', 'ALLOW Group:b']
      const active = new Set<string>()

      // The first steps add each rule in turn, so that every seed covers them.
      for (let step = 0; step < 8; step++) {
        const rule = rules[step < 4 ? step : prng.below(rules.length)]
        const [permission, principal] = rule.split(' ') as ['ALLOW' | 'DENY', string]
        const action = active.delete(rule) ? 'deleteAcls' : 'createAcls'
        if (action === 'createAcls') active.add(rule)
        await cluster.change(action, acl(permission, principal, 'WRITE'), acl(permission, principal, 'CREATE'))
        if (step === 3 || prng.below(8) === 0) await cluster.restart(1 + prng.below(2))

        for (const { name, kafka, gainsFrom, losesFrom } of logins) {
          const isGranted = active.has('ALLOW User:ann') || gainsFrom.some((each) => active.has(`ALLOW Group:${each}`))
          const expected = isGranted && !losesFrom.some((each) => active.has(`DENY Group:${each}`))
          const found = [await mayWrite(kafka), await mayCreate(kafka)]
          assert.deepEqual(found, [expected, expected], `${name} with ${[...active]}`)
        }
      }
    }))
}

test('a connection has the groups of its latest token', () =>
  run([{ [`listener.name.users.${CLAIM}`]: 'realm_access.roles' }], async (cluster) => {
    await cluster.change('createAcls', acl('ALLOW', 'Group:a', 'WRITE'), acl('DENY', 'Group:b', 'WRITE'))
    let roles: string[] = []
    const kafka = cluster.connect(cluster.oauth(() => ({ realm_access: { roles } }), 20))
    await using producer = kafka.producer({ enableIdempotence: false })

    for (const [next, expected] of [
      [['a'], true],
      [['a', 'b'], false],
      [['a'], true],
      [[], false]
    ] as const) {
      roles = [...next]
      await cluster.sleep(20_000)
      assert.equal(await isAllowed(producer.send('on-2', { value: 'a' })), expected, `in ${next}`)
    }
  }))

test('a broker without the claim applies the DENY of every group to tokens, unless no node has a claim', async () => {
  for (const hasClaim of [true, false]) {
    await run([hasClaim ? { [CLAIM]: 'groups' } : {}, {}], async (cluster) => {
      await cluster.change('createAcls', acl('ALLOW', 'User:*', 'WRITE'), acl('DENY', 'Group:b', 'WRITE'))
      const [ofA, ofB] = GROUPS.map((groups) => cluster.oauth(() => ({ groups })))

      const found = []
      for (const sasl of [PASSWORD, ofA, ofB, await cluster.delegate(ROOT)]) {
        await using kafka = cluster.connect(sasl)
        found.push([await mayWrite(kafka, 'on-2'), await mayWrite(kafka, 'on-3')])
      }
      assert.deepEqual(found, [
        [true, true],
        [true, !hasClaim],
        [!hasClaim, !hasClaim],
        [!hasClaim, !hasClaim]
      ])
    })
  }
})

test("a node's registry learns that another node has begun to read groups", () =>
  run([{}, {}], async (cluster) => {
    const reported: unknown[] = []
    watchPlan(cluster.nodes[2].server ?? assert.fail(), ({ registry }) => reported.push(registry.hasGroupsClaim))
    cluster.nodes[1].properties[CLAIM] = 'groups'
    await cluster.restart(2)
    await cluster.sleep(1000)
    assert.deepEqual(reported, [true])
  }))

test('the audit log has the groups that ACLs name, and the group whose DENY has decided', () =>
  run([{ [CLAIM]: 'groups' }], async (cluster) => {
    await cluster.change('createAcls', acl('ALLOW', 'Group:a', 'ALL'), acl('DENY', 'Group:b', 'WRITE'))
    const member = cluster.connect(cluster.oauth(() => ({ groups: ['a', 'b', 'unused'] })))
    await member.admin().createTopics([{ name: 'new' }])
    await mayWrite(member)
    await mayCreate(cluster.connect(cluster.oauth(() => ({ hasgroups: true }))))
    await mayCreate(cluster.connect(PASSWORD))
    await cluster.sleep(1000)

    const readEvents = async ({ node }: SimBroker) =>
      String(await node.world.disk.readFile(AUDIT_LOG))
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line))
        .filter(({ principal }) => principal === 'User:ann')
        .map(({ request, outcome, groups, deniedGroup }) => [request, outcome, groups, deniedGroup])
    const [ofController, ofBroker] = await Promise.all(cluster.nodes.map(readEvents))
    const created = ['CreateTopics', 'DONE', GROUPS, undefined]
    assert.deepEqual(ofController, [created])
    assert.deepEqual(ofBroker, [
      created,
      ['Produce', 'DENIED', GROUPS, 'b'],
      ['CreateTopics', 'DENIED', 'unknown', undefined],
      ['CreateTopics', 'DENIED', undefined, undefined]
    ])
  }))

test('the claim of a listener cannot change at runtime', () =>
  run([{}], async ({ root }) => {
    const ops = [{ name: `listener.name.users.${CLAIM}`, value: 'groups' }]
    await assert.rejects(root.admin().incrementalAlterConfigs([{ type: 'BROKER', name: '2', ops }]), {
      message: /Cannot update these configs dynamically/
    })
  }))

test('a restore predicts the effect of the saved ACLs from the groups of its user', () =>
  run([{ [CLAIM]: 'groups' }], async (cluster) => {
    const { world } = cluster.sim.node('client')
    async function runJob<T>(sasl: SaslOptions, work: (job: Job) => Promise<T>): Promise<T> {
      const options = { 'bootstrap.servers': 'node-2:9094', 'security.protocol': 'SASL_PLAINTEXT', sasl } as const
      const connections = openCluster(options, world.logger, world)
      await using admin = new Admin(connections)
      const archive = openArchive(world, '/backups', new AbortController().signal)
      return await work({ cluster: connections, admin, archive, reporter: { warn: () => {}, progress: () => {} } })
    }

    const onCluster = { resourceType: 'CLUSTER', resourceName: 'kafka-cluster' } as const
    const allowAll = (principal: string) => [
      acl('ALLOW', principal, 'ALL'),
      { ...acl('ALLOW', principal, 'ALL'), ...onCluster }
    ]
    const denial = acl('DENY', 'Group:interns', 'WRITE')
    await cluster.change('createAcls', ...allowAll('Group:ops'), ...allowAll('User:bob'), denial)
    await runJob(ROOT, backUp)
    await cluster.root.admin().deleteTopics(['on-2'])
    await cluster.change('deleteAcls', denial)

    const restoreAs = (claims: object) =>
      runJob(
        cluster.oauth(() => claims),
        (job) => restore(job, { includesSettings: true })
      )
    for (const claims of [{ groups: ['ops', 'interns'] }, { sub: 'bob', hasgroups: true }])
      await assert.rejects(restoreAs(claims), /WRITE on the topic on-2/)
    await restoreAs({ groups: ['ops'] })
    assert.ok((await cluster.root.admin().listTopics()).has('on-2'))
  }))
