// The transcripts of the guides. The guides that need more, such as PostgreSQL, run in the tests of their subject.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { missingForHosts } from '@odradek/testkit/hosts'
import { followGuide } from './follow-guide.ts'

const root = join(import.meta.dirname, '../..')
const WAIT_MS = 120_000

/** These ask for a running `odradek start`. */
const withBroker = [
  'groups-and-transactions',
  'queues',
  'apply',
  'event-sourcing',
  'erasure',
  'schema-registry',
  'connect',
  'connectors',
  'iceberg',
  'streams',
  'from-kafkajs',
  'commands',
  'console'
]
const withoutBroker = [
  'http',
  'live-page',
  'rest-proxy',
  'mirror',
  'cluster',
  'tiered-storage',
  'zookeeper',
  'metrics',
  'install',
  'testing'
]

describe('the commands of a guide print what it shows', { skip: missingForHosts(), concurrency: 3 }, () => {
  for (const page of [...withBroker, ...withoutBroker])
    test(`${page}.md`, { timeout: 300_000 }, async () => {
      const guide = readFileSync(join(root, `docs/guides/${page}.md`), 'utf8')
      await followGuide(guide, { needsBroker: withBroker.includes(page), waitMs: WAIT_MS })
    })
})
