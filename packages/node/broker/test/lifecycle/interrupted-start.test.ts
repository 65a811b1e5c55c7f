import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadBrokerConfig } from '@odradek/config'
import { formatStorage } from '@odradek/metadata'
import { createMemoryDisk, createNodeWorld } from '@odradek/world/node'
import { BrokerServer } from '../../src/node/broker-server.ts'

// No controller listens on port 1.
const PROPERTIES = {
  'process.roles': 'broker',
  'node.id': '2',
  listeners: 'PLAINTEXT://127.0.0.1:0',
  'controller.listener.names': 'CONTROLLER',
  'controller.quorum.voters': '1@127.0.0.1:1',
  'log.dirs': '/data'
}

test('a broker that waits for its controllers stops on request, and leaves its directory unchanged', {
  timeout: 20_000
}, async () => {
  const disk = createMemoryDisk()
  const { config } = loadBrokerConfig({ properties: PROPERTIES })
  await formatStorage(createNodeWorld({ disk, logLevel: 'OFF' }), { config, clusterId: 'clusterOfThisTestFile1' })
  const mark = '{"version":0,"brokerEpoch":7}'
  await disk.writeFileAtomic('/data/.kafka_cleanshutdown', Buffer.from(mark))
  for (let start = 0; start < 2; start++) {
    const world = createNodeWorld({ disk, logLevel: 'OFF', onHalt: (reason) => assert.fail(reason) })
    const since = performance.now()
    await assert.rejects(
      BrokerServer.start({ world, config, interrupted: new Promise((resolve) => setTimeout(resolve, 300)) }),
      {
        code: 'START_INTERRUPTED'
      }
    )
    assert.ok(performance.now() - since < 8_000)
    assert.equal(String(await disk.readFile('/data/.kafka_cleanshutdown')), mark)
  }
})
