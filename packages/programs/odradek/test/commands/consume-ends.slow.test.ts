import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startKafka } from '../../src/index.ts'
import { runCommand } from '../support/run-command.ts'

test('consume --exit-at-end reads each of several topics to its own end', async () => {
  await using cluster = await startKafka({ logLevel: 'OFF' })
  const run = (args: string[], input = '') => runCommand([...args, '-b', cluster.bootstrapServers], { input })
  // The longest topic is fetched after a shorter one.
  const inputs = { first: 'a\n', middle: 'b\nc\nd\n', last: 'e\nf\n' }
  for (const [name, input] of Object.entries(inputs)) {
    await run(['topic', 'create', name, '-p', '1'])
    await run(['produce', name], input)
  }

  const { text } = await run(['consume', ...Object.keys(inputs), '--from-beginning', '-e', '-f', '%v'])
  assert.equal([...text].sort().join(''), 'abcdef')
})
