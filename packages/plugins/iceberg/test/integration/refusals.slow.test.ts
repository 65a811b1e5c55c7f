import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { startKafka } from 'odradek'
import { runCommand } from '../../../../programs/odradek/test/support/run-command.ts'

const folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-refusals-'))
after(() => folder.remove())
const broker = await startKafka({ topics: ['orders'] })
after(() => broker[Symbol.asyncDispose]())

for (const [line, reason] of Object.entries({
  'table orders': /Specify the table location/,
  'table orders --to a --key id': /needs --upsert/,
  'table orders --to s3:/a': /--to is a folder/,
  'table order --to a': /did you mean orders/
})) {
  test(`is refused: ${line}`, async () => {
    const { code, text } = await runCommand([...line.split(' '), '--brokers', broker.bootstrapServers], {
      cwd: folder.path
    })
    assert.match(text, reason)
    assert.equal(code, 1)
  })
}
