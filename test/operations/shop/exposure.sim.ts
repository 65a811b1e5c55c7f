// What the commands report about credentials, and what they keep out of their output.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { memoryIo } from '../../../packages/programs/cli/test/support/memory-io.ts'
import { main } from '../../../packages/programs/odradek/src/main.ts'
import { USERS } from '../../../packages/services/operations/test/support/setups.ts'
import { Shop } from '../../../packages/services/operations/test/support/shop.ts'
import { useCommands } from './commands.ts'

const command = useCommands()

test('kafka-configs reports the credential that keeps an old password valid, and keeps it', async () => {
  const shop = await Shop.open([USERS])
  const alter = async (change: string): Promise<string> => {
    const warnings: string[] = []
    const work = command(`kafka-configs --alter --user ann ${change}`, { err: (text) => void warnings.push(text) })
    const { isSuccess, text } = await shop.run(() => work(shop).finally(() => shop.cluster.sleep(100)))
    assert.ok(isSuccess, text)
    return warnings.join('')
  }

  assert.match(await alter('--add-config SCRAM-SHA-512=[password=new]'), /also has a SCRAM-SHA-256 credential/)
  assert.equal(await alter('--delete-config SCRAM-SHA-256'), '')
  assert.equal(await alter('--add-config SCRAM-SHA-512=[password=newer]'), '')
})

test('escape sequences in records and names are escaped only on a terminal', async () => {
  const shop = await Shop.open()
  const hostile = 'é\u001b]0;title\u0007\u009b2J\rx'
  const escaped = 'é\\u001b]0;title\\u0007\\u009b2J\\u000dx'
  await shop.run(async () => {
    await shop.send('orders', [{ value: hostile }])
    await shop.commit(hostile, { 'orders-0': 2 })
  })
  const run = async (line: string, isOutputTerminal: boolean): Promise<string> => {
    const terminal = { env: {}, isOutputTerminal, isErrorTerminal: false, isInputTerminal: false }
    const io = { ...memoryIo({ world: shop.operator.world }), ...terminal }
    assert.equal(await shop.run(() => main([...line.split(' '), '-b', shop.cluster.brokers[0]], io)), 0, io.stderr())
    return io.stdout()
  }

  const consume = 'consume orders --offset -1 -e -f \\x1b[1m%v'
  assert.equal(await run(consume, true), `\u001b[1m${escaped}`)
  assert.equal(await run(consume, false), `\u001b[1m${hostile}`)
  // JSON.stringify does not escape the control characters above U+007E.
  assert.match(await run('consume orders --offset -1 -e -o json', true), /\\u009b2J/)
  assert.ok((await run('group ls -o table', true)).includes(escaped))
  assert.ok((await run('group ls -o table', false)).includes(hostile))
})
