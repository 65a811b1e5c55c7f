// The transcripts of the guides, as a reader types them: in a terminal, outside the checkout, and on a host of their
// own where the printed ports are free. The guides that need more, such as PostgreSQL, run in the tests of their
// subject.
import assert from 'node:assert/strict'
import { readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { missingForHosts, type TestHost, TestNetwork } from '@odradek/testkit/hosts'
import { parseSteps, saveFiles } from './transcript.ts'
import { screen, type } from './typing.ts'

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

async function run(host: TestHost, line: string): Promise<string> {
  const command = type(host, line)
  assert.equal(await command.ended, 0, `${line}\n${command.output}`)
  return screen(command)
}

describe('the commands of a guide print what it shows', { skip: missingForHosts(), concurrency: 3 }, () => {
  for (const page of [...withBroker, ...withoutBroker])
    test(`${page}.md`, { timeout: 300_000 }, async () => {
      await using network = await TestNetwork.create()
      const host = await network.addHost('laptop')
      const guide = readFileSync(join(root, `docs/guides/${page}.md`), 'utf8')
      const steps = parseSteps(guide)
      assert.equal(steps.length, guide.match(/^\$ /gm)?.length)
      symlinkSync(join(root, 'node_modules'), join(host.folder, 'node_modules'))
      saveFiles(guide, host.folder)
      if (withBroker.includes(page)) await type(host, 'odradek start').printed(/Odradek serves/)

      for (const { line, shown, isServer, isLater } of steps) {
        const server = isServer ? type(host, line) : undefined
        const check = async () => assert.match(server ? screen(server) : await run(host, line), shown)
        await (isServer || isLater ? eventually(check, WAIT_MS) : check())
      }
      // A reader runs a program again, when its topics and groups exist.
      for (const { line, isServer } of steps) if (/^node \w/.test(line) && !isServer) await run(host, line)
    })
})
