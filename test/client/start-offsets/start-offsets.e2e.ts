// Every reader with the forms of the rule that need no virtual time, on a real broker: ours, or Apache Kafka.
// For ours, start-offsets.sim.ts has the same scenarios, so a reader that it can simulate runs only one form here.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { worldOf } from '@odradek/client/internal'
import { defaultKind, quickHeartbeats } from '../../support/brokers.ts'
import { brokerOfSuite, withoutKafka } from '../broker-of-suite.ts'
import { applies, FORMS, Scene, type Site } from './forms.ts'
import { READERS } from './readers.ts'

const logger = { isEnabled: () => false, log() {} }
const SAMPLE_FORM = FORMS['reads a topic that is recreated'] ?? assert.fail('the sample form has been renamed')

async function until(isDone: () => unknown): Promise<void> {
  for (const endMs = Date.now() + 40_000; !(await isDone()); await delay(200)) {
    if (Date.now() > endMs) throw new Error(`never: ${isDone}`)
  }
}

describe(`where readers start at ${defaultKind}`, { skip: withoutKafka(), concurrency: 12, timeout: 600_000 }, () => {
  const own = brokerOfSuite({ overrides: { ...quickHeartbeats, 'auto.create.topics.enable': 'false' } }, { logger })
  let topicCount = 0

  for (const [readerName, reader] of Object.entries(READERS)) {
    for (const [formName, form] of Object.entries(FORMS)) {
      if (form.needsSimulation || !applies(form, reader)) continue
      if (reader.needs === 'our broker' && defaultKind === 'apache') continue
      const isSimulated = defaultKind === 'odradek' && reader.needs !== 'real time'
      if (isSimulated && form !== SAMPLE_FORM) continue

      test(`${readerName} ${formName}`, async () => {
        await using producer = own.kafka.producer()
        const site: Site = {
          brokers: [own.broker.bootstrapServers],
          admin: own.kafka.admin(),
          producer,
          createProcess: () => ({ world: worldOf({ logger }) }),
          sleep: delay,
          until
        }

        const scene = new Scene(site, reader, `events-${++topicCount}`)
        await form.play(scene).finally(() => scene.stop())
      })
    }
  }
})
