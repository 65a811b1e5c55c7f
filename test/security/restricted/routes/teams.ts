// A secured cluster with a registry, and a walk that sends one request to every route of a service as each stranger.
//
// The requests name resources of the payroll team that begin with `target`. Its other names contain `payroll`, and its
// records and schemas contain `salary`. No response may contain a name that the user neither sent nor may describe.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AclBinding } from '@odradek/client'
import { Kafka } from '@odradek/queue'
import { Registry, type Rights } from '@odradek/registry-server'
import { CLUSTER_NAME, expandGrant, listRoleParameters, ROLE_NAMES, type RoleName } from '@odradek/security'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import type { World } from '@odradek/world'
import { createAclRules } from '../../../../packages/services/operations/src/cluster/acl-rules.ts'
import { listChanges, readFacts } from '../../../../packages/services/operations/test/support/facts.ts'
import { Jobs } from '../../../../packages/services/registry-server/src/jobs.ts'
import { restrictedOptions, saslLogin } from '../../../cluster/restricted/restrictions.ts'

// A simulation cannot wait for a module to load.
await new Jobs().load('AVRO')

/**
 * `nobody` has no permissions, `shop` has all on its own prefix, and `viewer` may describe everything. `backup` has that
 * role. `roles` has all other roles except the administrator's, for its own names: what it cannot do, none of them can.
 */
const STRANGERS = ['nobody', 'shop', 'viewer', 'roles', 'backup'] as const
export type Stranger = (typeof STRANGERS)[number]

function listRoleAcls(user: Stranger, roles: readonly RoleName[]): AclBinding[] {
  return roles.flatMap((role) => {
    const names = Object.fromEntries(listRoleParameters(role).map((name) => [name, ['own']]))
    return expandGrant({ role, names }).map((acl) => ({ ...acl, principal: `User:${user}` }))
  })
}

const ROLE_ACLS = [
  ...listRoleAcls(
    'roles',
    ROLE_NAMES.filter((role) => role !== 'backup' && role !== 'mirror-acls')
  ),
  ...listRoleAcls('backup', ['backup'])
]

function createRoleRights(user: Stranger): Rights {
  const decide = createAclRules(ROLE_ACLS, { superUsers: new Set(), allowsWithoutAcl: false })
  return (operation, topic) =>
    decide(
      { principal: `User:${user}`, host: '10.0.0.1' },
      { operation, resourceType: topic === undefined ? 'CLUSTER' : 'TOPIC', resourceName: topic ?? CLUSTER_NAME }
    ).isAllowed
}

export const RIGHTS: Readonly<Record<Stranger, Rights>> = {
  nobody: () => false,
  shop: (_, topic) => topic?.startsWith('shop.') === true,
  viewer: (operation) => operation === 'DESCRIBE',
  roles: createRoleRights('roles'),
  backup: createRoleRights('backup')
}

export const record = (name: string, type = 'long'): string =>
  JSON.stringify({ type: 'record', name, fields: [{ name: 'id', type }] })

export class Teams {
  readonly cluster: SimulatedCluster
  readonly registry: Registry
  readonly brokers: string[]
  readonly world: World

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    this.world = cluster.machine('services').world
    this.brokers = cluster.brokers.map((address) => address.replace('9092', '9094'))
    this.registry = new Registry({ kafka: cluster.connect(this.world), world: this.world, replicationFactor: 1 })
  }

  login(user: string): Kafka {
    return new Kafka({ brokers: this.brokers, sasl: saslLogin(user), world: this.world })
  }

  /** A grant is like `READ TOPIC orders`. A name that ends with a dot is a prefix. */
  async allow(user: string, ...grants: string[]): Promise<void> {
    const acls = grants.map((grant) => {
      const [operation, resourceType, resourceName] = grant.split(' ')
      const patternType = resourceName.endsWith('.') ? 'PREFIXED' : 'LITERAL'
      return { principal: `User:${user}`, operation, resourceType, resourceName, patternType } as AclBinding
    })
    await this.cluster.admin.createAcls(acls)
    await this.cluster.sleep(100)
  }

  /** Sends a request to the registry as a super user. */
  async write(line: string, body: unknown): Promise<{ guid: string }> {
    const [method, url] = line.split(' ')
    const response = await this.registry.handle({ method, url, headers: {}, body: JSON.stringify(body) })
    assert.equal(response.status, 200, response.body)
    return JSON.parse(response.body)
  }

  /** A world in which every HTTP request reaches the registry with these permissions. */
  withRegistry(rights?: Rights): World {
    const request: World['network']['request'] = async ({ method = 'GET', url, body }) => {
      const path = url.replace(/^http:\/\/[^/]+/, '')
      const response = await this.registry.handle({ method, url: path, headers: {}, body: body?.toString() }, rights)
      return { ...response, body: Buffer.from(response.body) }
    }
    return { ...this.world, network: { ...this.world.network, request } }
  }

  /** Returns what `work` has changed in the cluster, which includes the registry's topic. */
  async watch(work: () => Promise<unknown>): Promise<string[]> {
    const before = await readFacts(this.cluster)
    await work()
    await this.cluster.sleep(1000)
    return await listChanges(this.cluster, before, await readFacts(this.cluster))
  }
}

export function scenario(title: string, run: (teams: Teams) => Promise<void>, brokerCount = 1): void {
  const settings = { 'share.coordinator.state.topic.num.partitions': '1', 'metadata.max.idle.interval.ms': '0' }
  const replicas = {
    'share.coordinator.state.topic.replication.factor': '1',
    'share.coordinator.state.topic.min.isr': '1'
  }
  const options = restrictedOptions(STRANGERS, { ...settings, ...replicas })
  test(title, () => withCluster({ ...options, brokerCount }, (cluster) => run(new Teams(cluster))))
}

export interface Probe {
  /** The method and the path, as in the route table. */
  readonly route: string
  /** As the route declares it. */
  readonly permission: string | undefined
  /** The path, the query and the body. */
  readonly request: string
  send(user: Stranger): Promise<{ readonly status: number; readonly text: string }>
}

/** A hidden resource may also be reported as missing, if the message mentions that possibility. */
const isRefusal = (status: number, text: string): boolean =>
  status === 403 || (status === 404 && /hidden by ACLs|requires the \w+ permission/.test(text))

/** `probes` must have a request for each route. */
export async function walk(teams: Teams, probes: readonly Probe[]): Promise<void> {
  await teams.allow('shop', 'ALL TOPIC shop.', 'ALL GROUP shop.', 'ALL TRANSACTIONAL_ID shop.')
  const everything = ['TOPIC *', 'GROUP *', 'TRANSACTIONAL_ID *', 'CLUSTER kafka-cluster']
  await teams.allow('viewer', ...everything.map((resource) => `DESCRIBE ${resource}`))

  await teams.cluster.admin.createAcls(ROLE_ACLS)
  await teams.cluster.sleep(100)

  const problems: string[] = []
  for (const user of STRANGERS) {
    const changes = await teams.watch(async () => {
      for (const probe of probes) {
        const { status, text } = await probe.send(user)
        const problem = judge(probe, user, { status, text })
        if (problem !== undefined)
          problems.push(`${probe.route} as ${user} ${problem}: ${status} ${text.slice(0, 200)}`)
      }
    })
    problems.push(...changes.map((change) => `${user} has changed: ${change}`))
  }
  assert.deepEqual(problems, [])
}

function judge({ permission, request }: Probe, user: Stranger, response: { status: number; text: string }) {
  const { status, text } = response
  if (permission === undefined) return 'declares no permission'

  // A backup reads everything. The walk checks that it changes nothing.
  if (user === 'backup') {
    const isReading = /^(none|own session|connect worker)$|filtered$|describe|read (topic|subject)/i.test(permission)
    // An abort stops earlier, because the role cannot check that the transaction hangs.
    const isRefused = isRefusal(status, text) || (status === 409 && /needs the Describe permission/.test(text))
    return isReading || isRefused ? undefined : `is not refused without "${permission}"`
  }

  const names = user === 'viewer' ? [] : request.includes('target') ? ['payroll'] : ['payroll', 'target']
  const revealed = [...names, 'salary'].find((word) => text.includes(word))
  if (revealed !== undefined) return `reveals ${revealed}`

  if (permission === 'connect worker') return status === 404 ? undefined : 'reaches a worker'
  const isOpen =
    /^(none|own session)$|filtered$/.test(permission) || (user === 'viewer' && /describe /i.test(permission))
  if (isOpen) return status < 400 ? undefined : `needs more than "${permission}"`
  return isRefusal(status, text) ? undefined : `is not refused without "${permission}"`
}

/** Replaces each `{name}` of a route's path. */
export function fillPath(path: string, params: Readonly<Record<string, string>>): string {
  return path.replace(/\{(\w+)\}/g, (_, name) => params[name] ?? assert.fail(`The walk has no ${name} for ${path}`))
}

/** A route that is not a GET needs an entry in `requests`, because a wrong body would be refused for another reason. */
export function findRequest<T>(requests: Readonly<Record<string, T>>, route: string): T | undefined {
  assert.ok(route.startsWith('GET ') || route in requests, `The walk has no request for ${route}`)
  return requests[route]
}
