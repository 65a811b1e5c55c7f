// The writers on Apache Kafka, which records no declarations.
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka } from '@odradek/queue'
import { eventually } from '@odradek/testkit'
import { createNodeWorld } from '@odradek/world/node'
import { quickHeartbeats, startBroker } from '../../support/brokers.ts'
import { kafkaClassPath, toolchain } from '../../support/toolchains.ts'
import { AUTHORIZER, FORMS, type Site, Trial } from './forms.ts'
import { WRITERS } from './writers.ts'

const overrides = {
  ...AUTHORIZER,
  ...quickHeartbeats,
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1'
}

test('every writer follows its declaration on Apache Kafka', { timeout: 600_000 }, async (t) => {
  if (toolchain(t, 'Java with Maven', kafkaClassPath) === undefined) return

  await using broker = await startBroker({ kind: 'apache', overrides })
  await using root = new Kafka({ brokers: broker.bootstrapServers, logger: {} })
  const site: Site = {
    root,
    brokers: [broker.bootstrapServers],
    createWorld: () => createNodeWorld({}),
    until: (isDone) => eventually(async () => t.assert.ok(await isDone()), 50_000),
    settle: () => sleep(300)
  }

  for (const writer of WRITERS) {
    for (const form of FORMS.filter((each) => each.appliesTo(writer) && !each.needsOdradek)) {
      await t.test(`${writer.name}: ${form.title}`, () => form.check(new Trial(site, writer)))
    }
  }
})
