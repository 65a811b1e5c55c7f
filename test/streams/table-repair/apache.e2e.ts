// The repair of tables (play.ts) on Apache Kafka, with stores on disk. The instances share this process, so a kill is a
// `close()` that waits for nothing.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { createPrng } from '@odradek/base'
import { quickGroups } from '../../../packages/libraries/streams/test/support/streams-groups.ts'
import { brokerOfSuite, withoutKafka } from '../../client/broker-of-suite.ts'
import { QUICK_CLEANER } from './directory.ts'
import { play } from './play.ts'

const overrides = {
  ...quickGroups,
  ...QUICK_CLEANER,
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1'
}

describe('tables on Apache Kafka', { timeout: 300_000, skip: withoutKafka('apache') }, () => {
  const own = brokerOfSuite({ kind: 'apache', overrides })
  const directory = mkdtempSync(join(tmpdir(), 'odradek-streams-'))
  after(() => rmSync(directory, { recursive: true, force: true }))

  test('an interrupted repair deletes each erased row once, and no other', async () => {
    let machineCount = 0
    await play({
      kafka: own.kafka,
      prng: createPrng(1),
      keyCount: 400,
      sleep,
      onDelete: () => sleep(20),
      createMachine: () => ({
        options: {
          brokers: own.broker.bootstrapServers,
          consumer: { sessionTimeoutMs: 6000, heartbeatIntervalMs: 500 },
          maxInFlightCallsPerTask: 1,
          stateDir: join(directory, String(machineCount++))
        },
        kill: (streams) => streams.close({ timeoutMs: 0, leaveGroup: false })
      })
    })
  })
})
