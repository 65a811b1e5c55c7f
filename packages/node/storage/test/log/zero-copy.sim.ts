// Regions on their way to a slow peer, while their log is truncated, compacted and deleted. The ordinary read at the
// time of each is the model.
import assert from 'node:assert/strict'
import { sweepSeeds } from '@odradek/testkit'
import type { Socket } from '@odradek/world'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import { append, batchOf, createLog, logConfig, openManager, settle } from '../support.ts'

const ignored = { onData() {}, onDrain() {}, onEnd() {}, onClose() {} }

sweepSeeds(
  'a region arrives with the bytes that its log had when it was lent',
  { seeds: 12, seedsOnAnySystem: 6 },
  async (sim) => {
    const random = sim.prng.fork('workload')
    const [broker, consumer] = [sim.node('broker'), sim.node('consumer')]
    const { world } = broker
    broker.storage.conditions.cachedChance = random.pick([0.95, 1])
    const expected: Buffer[] = []
    const received: Buffer[] = []
    let regions = 0
    const work = async (): Promise<void> => {
      const accepted = Promise.withResolvers<Socket>()
      await world.network.listen({ host: '', port: 9092 }, accepted.resolve)
      const peer = await consumer.world.network.connect({ host: 'broker', port: 9092 })
      const socket = await accepted.promise
      const closed = Promise.withResolvers<unknown>()
      socket.setHandlers(ignored)
      peer.setHandlers({ ...ignored, onData: (chunk) => void received.push(chunk), onClose: closed.resolve })
      const config = logConfig({
        isCompact: true,
        segmentBytes: 700_000,
        minCleanableDirtyRatio: 0,
        fileDeleteDelayMs: 0
      })
      const manager = await openManager(world, { config })
      const log = await createLog(manager, config)
      for (let round = 0; round < 8; round++) {
        const from = log.logEndOffset
        for (let count = 0; count < 12; count++)
          append(
            log,
            batchOf([
              { key: `${random.below(20)}`, value: Buffer.alloc(random.between(20_000, 50_000), `${round}/${count} `) }
            ])
          )
        await settle(log)
        log.tail.clear()
        const offset = from + random.below(3)
        const limits = { maxBytes: random.between(200_000, 400_000), endOffset: log.logEndOffset - random.below(3) }
        const copied = await log.read(offset, limits)
        const { region, nextOffset } = await log.read(offset, { ...limits, takesRegion: true })
        if (region !== undefined) {
          assert.equal(nextOffset, copied.nextOffset)
          regions++
          expected.push(Buffer.concat(copied.buffers))
          socket.write([region])
        }
        if (random.chance(0.5)) peer.pause()
        else peer.resume()
        if (random.chance(0.6)) await log.truncateTo(offset + 1)
        else await new Cleaner(manager).runOnce()
      }
      await manager.shutdown({ clean: true })
      await world.disk.removeTree('/data')
      peer.resume()
      socket.end()
      await closed.promise
    }
    await sim.complete(work())
    assert.ok(regions > 0)
    assert.ok(Buffer.concat(received).equals(Buffer.concat(expected)))
  }
)
