// Upgrades on a cluster: permissions, partitions, unprocessed records, and groups whose members differ.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { number } from '@odradek/client'
import { simulate } from '@odradek/testkit'
import { TaskSources } from '../../src/assignment/task-sources.ts'
import { type KStream, type StreamsOptions, TimeWindows } from '../../src/index.ts'
import { exactlyOnce, type Program, SimulatedCluster, text } from '../simulated.ts'
import { tryStart } from './deployments.ts'

const DESCRIPTION = 'app-odradek-topology'
const KEYS = [...'abcdefgh']
const records = KEYS.map((key) => [key, 'x'] as const)
const AUTHORIZER = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true'
}

function scenario(title: string, run: (cluster: SimulatedCluster, t: TestContext) => Promise<void>): void {
  test(title, async (t) => {
    await simulate({ seed: 1 }, async (sim) => {
      await sim.complete(run(await SimulatedCluster.start(sim, { in: 2, users: 2, out: 1 }, 1, AUTHORIZER), t))
    })
  })
}

type Step = (stream: KStream<string, string>) => KStream<string, string>

function counting(step: Step = (stream) => stream, options: object = {}): Program {
  return (builder) =>
    step(builder.stream('in', text))
      .groupByKey(text)
      .count({ store: 'n', caching: false, ...options })
      .toStream()
      .mapValues((_, count) => String(count))
      .to('out', text)
}
const passing: Program = (builder) => builder.stream('in', text).to('out', text)
const via = (name: string, partitions?: number) => counting((stream) => stream.repartition({ name, partitions }))

/** Runs a version for one record of each key, checks that every key has this output, and returns the warnings. */
async function deploy(
  cluster: SimulatedCluster,
  program: Program,
  output: string,
  options: StreamsOptions = {}
): Promise<string[]> {
  const { world, warnings } = cluster.machine('a')
  const before = (await cluster.values('out')).length
  await using streams = cluster.instance('a', program, { ...exactlyOnce, ...options, world })
  await streams.start()
  await cluster.send('in', records)
  await cluster.until(async () => (await cluster.values('out')).length >= before + KEYS.length)
  assert.deepEqual(
    (await cluster.values('out')).slice(before),
    KEYS.map(() => output)
  )
  return warnings
}

async function refusals(cluster: SimulatedCluster, program: Program, options?: StreamsOptions): Promise<string[]> {
  return (await tryStart(cluster.instance('b', program, options))).map(({ kind }) => kind)
}

scenario(
  'a stateless application creates no topic, and an unchanged one writes its description once',
  async (cluster) => {
    assert.deepEqual(await deploy(cluster, passing, 'x'), [])
    assert.equal((await cluster.admin.listTopics()).size, 3)
    for (const count of ['1', '2']) assert.deepEqual(await deploy(cluster, counting(), count), [])
    assert.equal((await cluster.values(DESCRIPTION)).length, 1)
  }
)

for (const operation of ['ALL', 'READ', 'WRITE'] as const)
  scenario(`an application that is denied ${operation} on the description warns once and runs`, async (cluster) => {
    await deploy(cluster, counting(), '1')
    const acl = {
      resourceType: 'TOPIC',
      resourceName: DESCRIPTION,
      patternType: 'LITERAL',
      principal: 'User:ANONYMOUS',
      host: '*'
    } as const
    await cluster.admin.createAcls([
      { ...acl, operation: 'ALL', permission: 'ALLOW' },
      { ...acl, operation, permission: 'DENY' }
    ])
    await cluster.sleep(500)
    const warnings = await deploy(cluster, via('r'), '2')
    assert.equal(warnings.length, 1, warnings.join('\n'))
  })

scenario('a description in a newer format is reported and not overwritten', async (cluster) => {
  await deploy(cluster, counting(), '1')
  await cluster.send(DESCRIPTION, [['topology', '{"version":2}']])
  assert.equal((await deploy(cluster, counting(), '2')).length, 1)
  assert.equal((await cluster.values(DESCRIPTION)).at(-1), '{"version":2}')
})

scenario('a copied description protects the state, until a reset deletes the changelog', async (cluster) => {
  await deploy(cluster, counting(), '1')
  const [description] = await cluster.values(DESCRIPTION)
  await cluster.admin.deleteTopics([DESCRIPTION])
  await cluster.createTopics({ [DESCRIPTION]: 1 })
  await cluster.send(DESCRIPTION, [['topology', description]])
  assert.deepEqual(await refusals(cluster, passing), ['store-removed'])

  await cluster.admin.deleteTopics(['app-n-changelog'])
  assert.deepEqual(await deploy(cluster, counting(undefined, { value: number() }), '1'), [])
})

scenario('accepted state is deleted once, and only while the application is stopped', async (cluster) => {
  await deploy(cluster, counting(), '1')
  const next = counting(undefined, { value: number() })
  const old = cluster.instance('c', counting())
  await old.start()
  const acceptStateLoss = (await tryStart(cluster.instance('b', next))).flatMap(({ id }) => id ?? [])
  assert.deepEqual(await refusals(cluster, next, { acceptStateLoss }), ['instances-running'])
  await old.close()
  for (const count of ['1', '2']) await deploy(cluster, next, count, { acceptStateLoss })
})

for (const [title, logging, retentionMs] of [
  [
    'raises the retention of a changelog that expires by the wall clock',
    { 'cleanup.policy': 'compact,delete' },
    '86406000'
  ],
  ['does not lower the retention of a changelog that expires by stream time', true, '31536000000001']
] as const) {
  scenario(`a longer grace period ${title}`, async (cluster) => {
    for (const graceMs of [0, 5000]) {
      const windows = new TimeWindows(1000, { graceMs })
      await using streams = cluster.instance('a', (builder) =>
        builder.stream('in', text).groupByKey().windowedBy(windows).count({ store: 'n', logging })
      )
      await streams.start()
    }
    const [{ entries }] = (await cluster.admin.describeConfigs([{ type: 'TOPIC', name: 'app-n-changelog' }])).values()
    assert.equal(entries.get('retention.ms')?.value, retentionMs)
  })
}

scenario('state survives more input partitions behind a repartition topic', async (cluster) => {
  await deploy(cluster, counting(), '1')
  await cluster.admin.createPartitions({ in: 3 })
  assert.deepEqual(await refusals(cluster, counting()), ['partitions-changed'])
  await deploy(cluster, via('r', 2), '2')
  await deploy(cluster, via('r'), '3')
  await deploy(cluster, via('renamed'), '4')
})

scenario('a repartition topic cannot be renamed while it has unprocessed records', async (cluster) => {
  await deploy(cluster, via('r'), '1')
  await cluster.send('app-r-repartition', [['a', 'x']])
  assert.deepEqual(await refusals(cluster, via('renamed')), ['repartition-removed'])
})

scenario('the advice for a changed topology in a streams group keeps offsets and state', async (cluster) => {
  await deploy(cluster, counting(), '1', { groupProtocol: 'streams' })
  await assert.rejects(
    cluster.instance('b', via('r'), { groupProtocol: 'streams' }).start(),
    /groupProtocol: 'classic'/
  )
  await deploy(cluster, via('r'), '2')
  await deploy(cluster, via('r'), '3', { groupProtocol: 'streams' })
})

const joining: Program = (builder) =>
  builder
    .stream('in', text)
    .join(builder.table('users', { ...text, store: 'users' }), (value) => value)
    .to('out', text)
const separate: Program = (builder, sleep) => [
  builder.table('users', { ...text, store: 'users' }),
  passing(builder, sleep)
]

for (const [title, leader, follower] of [
  ['adds a source', passing, joining],
  ['removes a source', joining, passing],
  ['connects two sources', separate, joining],
  ['separates two sources', joining, separate]
] as const) {
  for (const isLeaderAware of [true, false])
    scenario(
      `a rolling deployment that ${title} loses nothing, if the leader ${isLeaderAware ? 'notices' : 'ignores'} it`,
      async (cluster, t) => {
        if (!isLeaderAware) t.mock.method(TaskSources.prototype, 'agreesWith', () => true)
        await cluster.send('users', records)
        const output = cluster.follow('out')
        const [first, second] = [leader, follower].map((program, at) =>
          cluster.instance(`app-${at}`, program, { ...exactlyOnce, numStandbyReplicas: 1 })
        )
        await first.start()
        await second.start()
        await cluster.sleep(3000)
        await cluster.send('in', records)
        await cluster.sleep(2000)
        if (isLeaderAware) assert.equal(output.length, KEYS.length, 'processing continues during the deployment')

        await first.close()
        await cluster.send('in', records)
        await cluster.until(() => second.error ?? output.length >= 2 * KEYS.length)
        assert.deepEqual([first.error, second.error], [undefined, undefined])
        assert.deepEqual(
          output.sort(),
          KEYS.flatMap((key) => [`${key}=x`, `${key}=x`])
        )
      }
    )
}
