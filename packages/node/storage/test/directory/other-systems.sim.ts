// Logs on the disks of macOS and Windows. The KAFKA- numbers are reports of Apache Kafka ending on Windows.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import { sleep } from '@odradek/world'
import type { DiskConditions, SimNode } from '@odradek/world/sim'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import { deleteOldSegments } from '../../src/log/retention.ts'
import type { LogManager } from '../../src/manager/log-manager.ts'
import { append, batchOf, createLog, logConfig, NOW, openManager, settle, TOPIC_ID, values } from '../support.ts'

const logDirs = ['/a', '/b']
const first = (topic: string) => ({ topic, partition: 0 })

async function on(
  system: DiskConditions['system'],
  scenario: (manager: LogManager, node: SimNode, lines: string[]) => Promise<void>,
  seed = 1
): Promise<void> {
  const lines: string[] = []
  await simulate(
    { seed, disk: { system, slowChance: 0 }, logLevel: 'WARN', onLog: (line) => lines.push(line) },
    (sim) => {
      const node = sim.node('a')
      return sim.complete(openManager(node.world, { logDirs }).then((manager) => scenario(manager, node, lines)))
    }
  )
  assert.doesNotMatch(lines.join('\n'), /ERROR/)
}

const TOPICS = ['orders', 'Orders', 'ORDERS', 'aux.events', 'AUX.events', 'nul', 'dot.', '__CLUSTER_METADATA']

/** One random change of a topic, and of the records that it should have. */
async function change(manager: LogManager, model: Map<string, string[]>, topic: string): Promise<void> {
  const { random } = manager.node.world
  const log = await createLog(manager, logConfig(), topic)
  const records = [...(model.get(topic) ?? []), `${topic} ${random.below(1000)}`]
  model.set(topic, records)
  append(log, batchOf(records.slice(-1)))
  await settle(log)
  const kind = random.below(4)
  if (kind === 0) {
    model.delete(topic)
    await manager.delete(first(topic))
  } else if (kind === 1) {
    await manager.move(first(topic), logDirs[random.below(2)])
    await manager.whenMoved(first(topic))
  }
}

for (const system of ['linux', 'macos', 'windows'] as const)
  test(`${system}: topics with similar or reserved names keep their own records through moves, deletions and restarts`, async () => {
    const scenario = async (opened: LogManager, node: SimNode, lines: string[]): Promise<void> => {
      const model = new Map<string, string[]>()
      let manager = opened
      for (let life = 0; life < 4; life++) {
        const metadata = await manager.openMetadataLog('/a', logConfig(), TOPIC_ID)
        assert.equal(metadata.logEndOffset, 0)
        for (let round = 0; round < 3; round++) await Promise.all(TOPICS.map((topic) => change(manager, model, topic)))
        const isClean = life % 2 === 0
        if (isClean) await manager.shutdown({ clean: true })
        node.kill()
        manager = await openManager(node.restart(), { logDirs })
        const found = new Map<string, string[]>()
        for (const log of manager.logs()) {
          found.set(log.topicPartition.topic, await values(log))
          if (isClean) assert.equal(log.highWatermark, log.logEndOffset)
          if (system === 'linux') assert.equal(log.path, `${log.directory.path}/${log.name}`)
        }
        assert.deepEqual(found, model)
      }
      assert.doesNotMatch(lines.join('\n'), /Waiting/)
    }
    for (let seed = 0; seed < 3; seed++) await on(system, scenario, seed)
  })

test('a name that is too long for a substitute is refused, and its directory stays online', () =>
  on('macos', async (manager) => {
    const create = (letter: string) =>
      manager.create(
        { topic: letter.repeat(249), partition: 100 },
        { topicId: TOPIC_ID, config: logConfig(), directory: '/a' }
      )
    await create('a')
    await assert.rejects(create('A'), /shorter name/)
  }))

test('retention (KAFKA-1194), compaction, a move and a deletion (KAFKA-6203, KAFKA-7020) succeed beside a reader', () =>
  on('windows', async (manager, { world, storage }, lines) => {
    const config = logConfig({ isCompact: true, minCleanableDirtyRatio: 0 })
    const log = await createLog(manager, config)
    let isReading = true
    const read = async (): Promise<void> => {
      for (; isReading; await sleep(world, 0))
        assert.equal((await log.read(0, { maxBytes: 1, minOneBatch: true })).errorCode, 0)
    }
    const reading = read()
    for (const value of ['1', '2', '3', '4']) {
      append(log, batchOf([{ key: 'tea', value }]))
      log.roll(NOW)
      await settle(log)
      await log.flush()
      log.tail.clear()
      await new Cleaner(manager).runOnce()
      assert.deepEqual(await values(log), [value])
    }
    await manager.move(first('topic'), '/b')
    await manager.whenMoved(first('topic'))
    assert.equal(log.path, '/b/topic-0')
    assert.deepEqual(await values(log), ['4'])
    isReading = false
    await reading
    log.updateConfig(logConfig({ retentionMs: 1 }))
    await deleteOldSegments(log)
    assert.equal(log.logStartOffset, 4)
    await manager.delete(first('topic'))
    await sleep(world, 61_000)
    assert.doesNotMatch(storage.list().join(), /topic-0/)
    assert.doesNotMatch(lines.join('\n'), /Waiting/)
  }))

for (const seconds of [3, 200])
  test(`another program that has files open for ${seconds} s takes no directory offline`, () =>
    on('windows', async (manager, { world, storage }, lines) => {
      const checkpoint = '/a/replication-offset-checkpoint'
      const [log, other] = [await createLog(manager), await createLog(manager, logConfig(), 'other')]
      manager.start()
      for (const each of [log, other]) append(each, batchOf(['one']))
      await settle(log)
      await sleep(world, 6000)
      for (const path of [checkpoint, other.state.activeSegment.file.path]) storage.holdOpen(path, seconds * 1000)
      append(log, batchOf(['two']))
      await settle(log)
      await manager.delete(first('other'))
      assert.deepEqual(await values(await createLog(manager, logConfig(), 'other')), [])
      await sleep(world, seconds * 1000 + 6000)
      assert.match(String(storage.peek(checkpoint)), /topic 0 2/)
      assert.match(lines.join('\n'), /open in another program/)
    }))

test('a start does not replace a partition.metadata that is right', () =>
  on('windows', async (manager, node) => {
    const { path } = await manager.openMetadataLog('/a', logConfig(), TOPIC_ID)
    await manager.shutdown({ clean: true })
    node.storage.holdOpen(`${path}/partition.metadata`, 100_000)
    const again = await openManager(node.world, { logDirs })
    assert.equal((await again.openMetadataLog('/a', logConfig(), TOPIC_ID)).topicId, TOPIC_ID)
  }))
