// What a program declares is what the cluster has: every writer, with every state of its topic.
import { test } from 'node:test'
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

for (const writer of WRITERS) {
  for (const form of FORMS.filter((each) => each.appliesTo(writer))) {
    test(`${writer.name}: ${form.title}`, () =>
      withCluster({ settings }, (cluster) => {
        const site: Site = {
          root: cluster.kafka,
          brokers: cluster.brokers,
          createWorld: (name) => cluster.sim.node(name).world,
          // Less than max.block.ms, so that no writer waits for its timeout.
          until: (isDone) => cluster.until(isDone, 30_000),
          settle: () => cluster.sleep(500)
        }
        return form.check(new Trial(site, writer))
      }))
  }
}
