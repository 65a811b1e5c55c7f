import assert from 'node:assert/strict'
import { test } from 'node:test'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import { partial } from '@odradek/testkit/partial'
import { createSimulation } from '@odradek/world/sim'
import { StoreMark } from '../../packages/node/broker/src/remote/verify/store-mark.ts'

test('a broker whose disk refused its new mark does not take itself for a clone at the next startup', async (t) => {
  const sim = createSimulation({ seed: 1 })
  const { world } = sim.node('broker')
  const { config } = loadBrokerConfig({ properties: developmentProperties({ port: 9092, dataDir: '/data' }) })
  const marks = new Map<string, string>()
  const storage = { readMark: async (name: string) => marks.get(name), writeMark: marks.set.bind(marks) }
  const services = { world, config, storage, log: { log() {} }, closing: new AbortController().signal }
  const start = async (): Promise<StoreMark> => {
    const mark = new StoreMark(partial(services), 'AAAAAAAAAAAAAAAAAAAAAg', partial({ peerIds: () => [] }))
    await sim.complete(mark.renew())
    return mark
  }
  await sim.complete(world.disk.mkdir('/data'))
  await sim.complete(world.disk.writeFileAtomic('/data/meta.properties', Buffer.alloc(1)))
  await start()
  const write = t.mock.method(world.disk, 'writeFileAtomic', () => Promise.reject(new Error('full')), { times: 1 })
  await start()
  assert.equal(write.mock.callCount(), 1)
  assert.equal((await start()).isCloned, false)
})
