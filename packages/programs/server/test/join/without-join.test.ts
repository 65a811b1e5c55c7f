import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type BrokerConfig, developmentProperties } from '@odradek/config'
import { nodeDisk } from '@odradek/world/node'
import { writeJoined } from '../../src/join/joined-files.ts'
import { runServer } from '../../src/run-server.ts'
import { temporaryFolder } from '../fakes.ts'

test('a replacement of the first node that starts without --join keeps its retention and its rack', async (t) => {
  const dataDir = temporaryFolder(t)
  await writeJoined(nodeDisk, dataDir, {
    id: 1,
    isVoter: true,
    hadVote: true,
    properties: { 'broker.rack': 'a', 'controller.quorum.bootstrap.servers': 'localhost:1' },
    inheritance: { settings: { 'log.retention.hours': '720' }, founders: [], epochs: {} }
  })

  const configs: BrokerConfig[] = []
  const running = runServer({
    properties: developmentProperties({ port: 9092, dataDir }),
    logLevel: 'OFF',
    async prepare(_, config) {
      configs.push(config)
      throw new Error('The node need not run')
    }
  })
  await assert.rejects(running, /need not run/)

  assert.equal(configs[0].get('log.retention.ms'), 720 * 3_600_000)
  assert.equal(configs[0].get('broker.rack'), 'a')
})
