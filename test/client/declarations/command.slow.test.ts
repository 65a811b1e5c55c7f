import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startKafka } from 'odradek'
import { runCommand } from '../../../packages/programs/odradek/test/support/run-command.ts'

test('topic create --if-not-exists applies inherited settings, and the command in its warning applies the rest', async () => {
  await using broker = await startKafka({ topics: ['events'] })
  async function run(line: string): Promise<string> {
    const { code, text } = await runCommand([...line.split(' '), '-b', broker.bootstrapServers], { cwd: process.cwd() })
    assert.equal(code, 0, text)
    return text
  }

  const create = 'topic create events --if-not-exists -c retention.bytes=9000000000 -c retention.ms=-1'
  const [, advice] = (await run(create)).match(/retention.bytes=9000000000: .* run "odradek (.*)"/) ?? assert.fail()
  assert.match(await run('config get topic events'), /"retention.ms","value":"-1"/)

  await run(advice)
  assert.equal(await run(create), '')
})
