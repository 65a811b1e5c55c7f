// Runs odradek apply and odradek export on a simulated cluster, with the file on standard input.
import type { AclBinding } from '@odradek/client'
import { apiKeys } from '@odradek/protocol'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import { memoryIo } from '../../packages/programs/cli/test/support/memory-io.ts'
import { main } from '../../packages/programs/odradek/src/main.ts'
// The commands load these on use, which would take real time in the middle of a simulation.
import '../../packages/programs/odradek/src/commands/export.ts'
import '../../packages/programs/odradek/src/commands/support/apply-clients.ts'
import '@odradek/operations/apply'
import '@odradek/schema-registry'

export interface Run {
  readonly code: number
  readonly out: string
  /** Standard output and standard error. */
  readonly text: string
}

export const HOUR_MS = 3_600_000

export const SETTINGS = {
  'auto.create.topics.enable': 'false',
  'auto.leader.rebalance.enable': 'false',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
  'broker.session.timeout.ms': '9000',
  'log.retention.check.interval.ms': '2000',
  'log.initial.task.delay.ms': '0',
  // An idle cluster costs less with these.
  'metadata.max.idle.interval.ms': '0',
  'replica.fetch.wait.max.ms': '5000'
}

export const WRITES = /^(Create|Delete|Alter|IncrementalAlter)/

export interface Terminal {
  readonly machine?: string
  /** Ctrl-C. */
  readonly signal?: AbortSignal
}

export async function odradek(
  cluster: Pick<SimulatedCluster, 'sim' | 'brokers'>,
  line: string,
  file = '',
  terminal: Terminal = {}
): Promise<Run> {
  const { machine = 'operator', signal = new AbortController().signal } = terminal
  async function* input() {
    yield Buffer.from(file)
  }
  const io = {
    ...memoryIo({ world: cluster.sim.node(machine).world, input: input(), signal }),
    env: {},
    isOutputTerminal: false,
    isErrorTerminal: false,
    isInputTerminal: false
  }

  const code = await main([...line.split(' ').filter(Boolean), '--brokers', cluster.brokers.join()], io)
  return { code, out: io.stdout(), text: io.stdout() + io.stderr() }
}

/** Also returns the requests that write or validate a write, in their order. */
export async function watch(cluster: SimulatedCluster, work: () => Promise<Run>): Promise<Run & { writes: string[] }> {
  const writes: string[] = []
  cluster.intercept = (request, handle) => {
    const api = apiKeys.get(request.apiKey)?.name ?? ''
    if (WRITES.test(api)) writes.push(api)
    return handle()
  }

  const run = await work()
  cluster.intercept = (_, handle) => handle()
  return { ...run, writes }
}

/** Takes `ALLOW ann READ TOPIC orders`. A name that ends with `-` is a prefix. */
export function parseAcl(text: string): Required<AclBinding> {
  const [permission, user, operation, resourceType, resourceName = 'kafka-cluster'] = text.split(' ')
  const patternType = resourceName.endsWith('-') ? 'PREFIXED' : 'LITERAL'
  const acl = { permission, principal: `User:${user}`, operation, resourceType, resourceName, patternType, host: '*' }
  return acl as Required<AclBinding>
}

export interface TopicFacts {
  readonly id: string
  readonly partitions: number
  /** The different numbers of replicas of its partitions. */
  readonly replicas: string
  readonly configs: Record<string, string>
}

export interface Facts {
  readonly topics: Record<string, TopicFacts>
  /** In the form of `parseAcl`, sorted. */
  readonly acls: string[]
  readonly quotas: Record<string, Record<string, number>>
}

export async function readFacts({ admin }: SimulatedCluster): Promise<Facts> {
  const names = [...(await admin.listTopics()).keys()]
  const [described, configs, acls, quotas] = await Promise.all([
    admin.describeTopics(names),
    admin.describeConfigs(names.map((name) => ({ type: 'TOPIC', name }))),
    // The placeholders of deleted users have their own test.
    admin.describeAcls().then((all) => all.filter(({ principal }) => principal !== 'User:odradek-removed-user')),
    admin.describeClientQuotas()
  ])

  const topics = Array.from(described, ([name, { topicId, partitions }]) => {
    const entries = [...(configs.get(`TOPIC:${name}`)?.entries.values() ?? [])]
    const own = entries.filter(({ source }) => source === 'DYNAMIC_TOPIC_CONFIG').map((one) => [one.name, one.value])
    const replicas = [...new Set(partitions.map((one) => one.replicas.length))].join()
    return [name, { id: topicId, partitions: partitions.length, replicas, configs: Object.fromEntries(own) }]
  })
  const describe = ({ permission, principal, operation, resourceType, resourceName }: AclBinding) =>
    `${permission} ${principal.slice('User:'.length)} ${operation} ${resourceType} ${resourceName}`

  return {
    topics: Object.fromEntries(topics),
    acls: acls.map(describe).sort(),
    quotas: Object.fromEntries(quotas.map(({ entity, quotas: values }) => [entity.user, { ...values }]))
  }
}

export async function countRecords({ admin }: SimulatedCluster, topic: string): Promise<number> {
  const [[start], [end]] = await Promise.all(
    (['earliest', 'latest'] as const).map(async (spec) =>
      (await admin.listOffsets([{ topic, partition: 0, spec }])).values()
    )
  )
  return end.offset - start.offset
}

/** Sends records that are two hours old to the first partition. */
export async function sendOldRecords(
  cluster: SimulatedCluster,
  topic: string,
  count: number,
  options: { acks?: 1 } = {}
): Promise<void> {
  const timestamp = cluster.sim.node('client').world.clock.now() - 2 * HOUR_MS
  await using producer = cluster.kafka.producer({ lingerMs: 0, enableIdempotence: false, ...options })
  await producer.sendBatch(topic, Array(count).fill({ key: 'k', value: 'v', partition: 0, timestamp }))
}
