// The transcripts of the guides. The guides that need more, such as PostgreSQL, run in the tests of their subject.
import { describe, test } from 'node:test'
import { missingForHosts } from '@odradek/testkit/hosts'
import { followGuide } from './follow-guide.ts'
import { listPages, readPages } from './pages.ts'

const WAIT_MS = 120_000

/** Each list of pages is one transcript. These ask for a running `odradek start`. */
const withBroker = [
  ['operate/manage/groups'],
  listPages('queues').filter((page) => page !== 'queues/outbox'),
  ['operate/manage/apply'],
  ['client/event-sourcing'],
  ['operate/manage/erasure'],
  listPages('schemas'),
  ['connect/README', 'connect/formats'],
  ['connect/http-sink'],
  ['connect/iceberg'],
  listPages('streams'),
  ['client/from-kafkajs'],
  ['operate/manage/commands'],
  ['operate/monitor/console']
]
const withoutBroker = [
  ['http/README', 'http/browsers'],
  ['http/live-page'],
  ['http/rest-proxy'],
  ['mirror/README'],
  ['operate/deploy/cluster'],
  ['operate/deploy/tiered-storage'],
  ['operate/deploy/zookeeper'],
  ['operate/monitor/metrics'],
  ['start/install'],
  ['testing/README', 'testing/simulation']
]

describe('the commands of a guide print what it shows', { skip: missingForHosts(), concurrency: 3 }, () => {
  for (const pages of [...withBroker, ...withoutBroker])
    test(`${pages[0]}.md`, { timeout: 300_000 }, () =>
      followGuide(readPages(...pages), { needsBroker: withBroker.includes(pages), waitMs: WAIT_MS })
    )
})
