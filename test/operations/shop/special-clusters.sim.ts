// Commands in a cluster that forbids new topics, has delayed records, or has a static quorum.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { LAST_APPLIED_TOPIC } from '@odradek/base'
import { denying, withAcls } from '../../../packages/services/operations/test/support/setups.ts'
import { assertChanges, HOUR_MS, Shop, START_MS } from '../../../packages/services/operations/test/support/shop.ts'
import { topic } from '../../apply/resources.ts'
import { useCommands } from './commands.ts'

const command = useCommands({ 'orders.yaml': topic('orders', { partitions: 1 }) })

for (const [line, name] of [
  ['topic create stock --if-not-exists', 'stock'],
  ['apply orders.yaml --last-applied shop', LAST_APPLIED_TOPIC]
]) {
  test(`odradek ${line} needs no Create permission if its topic exists`, async () => {
    const shop = await Shop.open([
      (each) => each.create(name, [1]),
      denying('CREATE', 'TOPIC', name),
      withAcls('DENY User:ANONYMOUS * CREATE CLUSTER LITERAL kafka-cluster')
    ])
    const { isSuccess, text } = await shop.watch(command(`odradek ${line}`))
    assert.ok(isSuccess, text)
  })
}

test('delayed records are lag for kafka-consumer-groups, but not for odradek group describe', async () => {
  const shop = await Shop.open()
  await shop.run(async () => {
    await shop.admin.createTopics([{ name: 'later', configs: { 'odradek.deliver.at.enable': 'true' } }])
    await shop.send('later', [{ value: 'delayed', headers: { deliverAt: String(START_MS + HOUR_MS) } }])
    await shop.send('later', [{ value: 'due' }])
    await shop.commit('g', { 'later-0': 0 })
  })
  const print = async (line: string) => (await shop.watch(command(line))).text

  assert.match(await print('odradek group describe g'), /"offset":0,"end":4,"lag":1\b/)
  assert.match(await print('kafka-consumer-groups --describe --group g'), /later +0 +0 +4 +4\b/)
})

test("the upgrade guide's options for a static quorum raise every feature except kraft.version", async () => {
  const guide = readFileSync(new URL('../../../docs/upgrading.md', import.meta.url), 'utf8')
  const [, usual, forStatic] = /To keep a static quorum, replace `(.*?)` with `(.*?)`/.exec(guide) ?? assert.fail()
  const shop = await Shop.open()
  const upgrade = (options: string) => shop.watch(command(`kafka-features upgrade ${options}`))

  const { isSuccess, text } = await upgrade(forStatic)
  assert.ok(isSuccess, text)
  const describe = async () => (await shop.watch(command('kafka-features describe'))).text
  assert.match(await describe(), /kraft.version.*FinalizedVersionLevel: 0/)

  // The facts have all other features.
  assertChanges(await upgrade(usual), [])
  assert.match(await describe(), /kraft.version.*FinalizedVersionLevel: 1/)
})
