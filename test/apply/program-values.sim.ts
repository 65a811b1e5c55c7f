// What --complete does to the settings that programs have declared.
import assert from 'node:assert/strict'
import { declareTopics, executePlan, mergeDeclarations, parseDeclarations, planApply } from '@odradek/operations/apply'
import { topic as defineTopic } from 'odradek'
import { topic } from './resources.ts'
import { ORDERS, scenario, signal } from './scene.ts'

const place = { file: 'f' }
const UNLIMITED = { 'retention.ms': '-1', 'retention.bytes': '-1' }

scenario('--complete keeps dead letters from expiring', async ({ cluster, clients, apply, configure, configsOf }) => {
  const [ours, theirs] = ['ours.failed', 'theirs.failed']
  const file = topic(ours, 'partitions: 1') + topic(theirs, 'partitions: 1')
  await apply(ORDERS + file, '--complete')
  // A program without AlterConfigs asks the operator for this, and records no value.
  await configure(theirs, UNLIMITED)
  for (const deadLetter of [ours, theirs]) {
    void cluster.kafka.consumer({ groupId: deadLetter }).run('orders', () => {}, { deadLetter })
  }
  await cluster.sleep(5000)

  await apply(file, '--complete --check')
  assert.match(await apply(file, '--complete'), /keeps retention.ms=-1, which a program/)
  assert.deepEqual([await configsOf(ours), await configsOf(theirs)], [{ 'retention.ms': '-1' }, UNLIMITED])
  const module = declareTopics([{ name: ours, config: { numPartitions: 1 } }], place)
  assert.deepEqual((await planApply(clients, module, { isComplete: true })).changes, [])

  await apply(topic(ours, 'config: { retention.ms: 60000 }'), '--complete')
  await cluster.sleep(360_000)
  assert.deepEqual(await configsOf(ours), { 'retention.ms': '60000' })
})

scenario(
  "--complete keeps a program's values, unless an operator or the files have replaced them",
  async ({ cluster, clients, apply, configure, configsOf }) => {
    const declared = { 'max.message.bytes': '5000000', 'segment.ms': '600000', 'flush.ms': '5', 'flush.messages': '5' }
    await cluster.admin.createTopics([defineTopic('orders', { config: { numPartitions: 2, configs: declared } })])
    await configure('orders', { 'segment.ms': 700_000, 'segment.jitter.ms': 1 })

    await apply(topic('orders', 'config: { flush.ms: 6, flush.messages: null }'), '--complete')
    assert.deepEqual(await configsOf('orders'), { 'max.message.bytes': '5000000', 'flush.ms': '6' })
    await apply(ORDERS, '--complete')
    assert.deepEqual(await configsOf('orders'), { 'max.message.bytes': '5000000' })

    // The next version of the program's module omits the setting.
    const module = declareTopics([{ name: 'orders', config: { numPartitions: 2, replicationFactor: 1 } }], place)
    const files = mergeDeclarations([parseDeclarations([{ ...place, text: ORDERS }], { env: {} }), module])
    await executePlan(await planApply(clients, files, { isComplete: true }), { signal })
    await cluster.sleep(100)
    assert.deepEqual(await configsOf('orders'), {})
  }
)
