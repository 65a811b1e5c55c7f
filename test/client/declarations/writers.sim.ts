// What a program declares is what the cluster has: every writer, with every state of its topic.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { GROWTH_ONLY, readGrowth } from '@odradek/client/internal'
import { growthProperties } from '@odradek/config'
import { withCluster } from '@odradek/testkit/cluster'
import { AUTHORIZER, FORMS, type Site, Trial } from './forms.ts'
import { WRITERS } from './writers.ts'

const settings = {
  ...AUTHORIZER,
  'odradek.apply.fewer.replicas.enable': 'true',
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}

function toSite(cluster: Parameters<Parameters<typeof withCluster>[1]>[0]): Site {
  return {
    root: cluster.kafka,
    brokers: cluster.brokers,
    createWorld: (name) => cluster.sim.node(name).world,
    // Less than max.block.ms, so that no writer waits for its timeout.
    until: (isDone) => cluster.until(isDone, 30_000),
    settle: () => cluster.sleep(500)
  }
}

for (const writer of WRITERS) {
  for (const form of FORMS.filter((each) => each.appliesTo(writer))) {
    test(`${writer.name}: ${form.title}`, () =>
      withCluster({ settings }, (cluster) => form.check(new Trial(toSite(cluster), writer))))
  }

  test(`${writer.name}: its topic grows with the cluster, unless its factor is chosen`, () =>
    withCluster({ settings: { ...settings, ...growthProperties(new Map()) } }, async (cluster) => {
      const findGoal = async (replicationFactor?: number) => {
        const trial = new Trial(toSite(cluster), writer)
        await trial.run(writer.takesConfig ? { numPartitions: 1, replicationFactor } : undefined)
        const described = await cluster.kafka
          .admin()
          .describeConfigs([{ type: 'TOPIC', name: trial.name }], GROWTH_ONLY)
        return readGrowth(described.values().next().value)?.replicas
      }
      assert.equal(await findGoal(), 3)
      if (writer.takesConfig) assert.deepEqual([await findGoal(5), await findGoal(1)], [5, undefined])
    }))
}
