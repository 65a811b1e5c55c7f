// Every reader with every form of the rule, in virtual time.
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'
import { applies, FORMS, Scene, type Site } from './forms.ts'
import { READERS } from './readers.ts'

const settings = {
  'auto.create.topics.enable': 'false',
  'offsets.retention.check.interval.ms': '1000',
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}

for (const [readerName, reader] of Object.entries(READERS)) {
  for (const [formName, form] of Object.entries(FORMS)) {
    if (reader.needs === 'real time' || !applies(form, reader)) continue

    test(`${readerName} ${formName}`, () =>
      withCluster({ settings }, async (cluster) => {
        await using producer = cluster.kafka.producer()
        let processCount = 0
        const site: Site = {
          brokers: cluster.brokers,
          admin: cluster.admin,
          producer,
          createProcess() {
            const node = cluster.sim.node(`reader-${++processCount}`)
            return { world: node.world, kill: () => node.kill() }
          },
          sleep: (ms) => cluster.sleep(ms),
          until: (isDone) => cluster.until(isDone, 120_000),
          skipDays(days) {
            cluster.sim.jumpWallClocks(days * 86_400_000)
            return cluster.sleep(2000)
          }
        }

        const scene = new Scene(site, reader, 'events')
        await form.play(scene)
        await scene.stop()
      }))
  }
}
