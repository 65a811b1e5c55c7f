// The client and Streams programs on a restricted cluster of Apache Kafka, with real policy classes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka } from '@odradek/queue'
import { eventually } from '@odradek/testkit'
import { createNodeWorld } from '@odradek/world/node'
import { memoryIo } from '../../../packages/programs/cli/test/support/memory-io.ts'
import { main } from '../../../packages/programs/odradek/src/main.ts'
import { PARTITIONS_MAX } from '../../cluster/restricted/policy.ts'
import { declareUser, restrictedOptions, saslLogin } from '../../cluster/restricted/restrictions.ts'
import { freePort, quickHeartbeats, startBroker } from '../../support/brokers.ts'
import { compiledJava, toolchain } from '../../support/toolchains.ts'
import { CLIENT_PROGRAMS, type Site, STREAMS_PROGRAMS } from './applications.ts'
import { declareTopics, recordComplaints, unlessFailed } from './trial.ts'

const WAIT_MS = 90_000
const PROGRAMS = [...CLIENT_PROGRAMS, ...STREAMS_PROGRAMS]
const { settings } = restrictedOptions(
  PROGRAMS.map(({ name }) => name),
  {
    ...quickHeartbeats,
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
    'create.topic.policy.class.name': 'TopicPolicy',
    'alter.config.policy.class.name': 'TopicPolicy'
  }
)

async function apply(brokers: string, declarations: string, ...flags: string[]): Promise<void> {
  async function* input() {
    yield Buffer.from(declarations)
  }
  const terminal = { isOutputTerminal: false, isErrorTerminal: false, isInputTerminal: false }
  const io = { ...memoryIo({ input: input() }), env: {}, ...terminal }
  const code = await main(['apply', '-', '--complete', '--brokers', brokers, ...flags], io)
  assert.equal(code, 0, io.stdout() + io.stderr())
}

test('programs run on a restricted cluster of Apache Kafka', { timeout: 600_000 }, async (t) => {
  const classPath = toolchain(t, 'Java with Maven', () => compiledJava('TopicPolicy'))
  if (classPath === undefined) return

  const port = await freePort()
  const listeners = { CLIENTS: { port, protocol: 'SASL_PLAINTEXT' } }
  await using broker = await startBroker({ kind: 'apache', classPath, listeners, overrides: settings })
  await using root = new Kafka({ brokers: broker.bootstrapServers, logger: {} })

  const tooWide = [{ name: 'wide', numPartitions: PARTITIONS_MAX + 1 }]
  await eventually(
    () => assert.rejects(async () => await root.admin().createTopics(tooWide), { code: 'POLICY_VIOLATION' }),
    WAIT_MS
  )
  const declarations = PROGRAMS.map(
    ({ name, grants, topics }) => declareUser(name, grants) + declareTopics(topics)
  ).join('')
  await apply(broker.bootstrapServers, declarations)

  for (const program of PROGRAMS) {
    await t.test(`${program.name} runs without a warning`, async () => {
      const complaints: string[] = []
      const world = recordComplaints(createNodeWorld({}), complaints, program.expectedWarning)
      const login = { brokers: [`localhost:${port}`], sasl: saslLogin(program.name), world }
      await using kafka = new Kafka(login)
      const until: Site['until'] = (isDone, running) =>
        unlessFailed(
          eventually(async () => assert.ok(await isDone()), WAIT_MS),
          running
        )
      const site: Site = { login, kafka, root, until, sleep }

      await program.prepare?.(site)
      await program.run(site)
      assert.deepEqual(complaints, [])
    })
  }

  // A reconciler would find nothing to change back.
  await apply(broker.bootstrapServers, declarations, '--check')
})
