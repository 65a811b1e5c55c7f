// The seeded comparison of windows and joins with a batch computation, on Apache Kafka. Odd seeds keep their stores on
// disk. The instances share this process, so a kill is a `close()` that waits for nothing.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { createPrng } from '@odradek/base'
import { testSeeds } from '@odradek/testkit'
import { type Machine, play, topicCounts } from '../../packages/libraries/streams/test/event-time/play.ts'
import { chooseScenario } from '../../packages/libraries/streams/test/event-time/scenario.ts'
import { quickGroups } from '../../packages/libraries/streams/test/support/streams-groups.ts'
import { brokerOfSuite, withoutKafka } from '../client/broker-of-suite.ts'

const overrides = {
  ...quickGroups,
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'group.streams.min.session.timeout.ms': '6000',
  'group.streams.session.timeout.ms': '6000'
}

describe('event time on Apache Kafka', { timeout: 900_000, concurrency: 6, skip: withoutKafka('apache') }, () => {
  const own = brokerOfSuite({ kind: 'apache', overrides })
  const directory = mkdtempSync(join(tmpdir(), 'odradek-streams-'))
  after(() => rmSync(directory, { recursive: true, force: true }))

  for (const seed of testSeeds(6, { isFixed: true })) {
    test(`windows and joins equal a batch computation (seed ${seed})`, async () => {
      const name = `seed${seed}`
      const scenario = chooseScenario(createPrng(seed), Date.now())
      const { inputs, outputs } = topicCounts(scenario, name)
      const topics = Object.entries({ ...inputs, ...outputs })
      await own.kafka.admin().createTopics(topics.map(([name, numPartitions]) => ({ name, numPartitions })))

      const createMachine = (slot: number): Machine => ({
        options: {
          brokers: own.broker.bootstrapServers,
          consumer: { sessionTimeoutMs: 6000, heartbeatIntervalMs: 500 },
          ...(seed % 2 === 1 && { stateDir: join(directory, `${name}-${slot}`) })
        },
        sleep,
        kill: (streams) => streams.close({ timeoutMs: 0, leaveGroup: false }),
        freeze: sleep
      })
      await play(scenario, { name, kafka: own.kafka, sleep, createMachine })
    })
  }
})
