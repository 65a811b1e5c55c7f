import assert from 'node:assert/strict'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { runCommand } from '../../../../programs/odradek/test/support/run-command.ts'

const folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-refusals-'))
after(() => folder.remove())
const CLOSED = '127.0.0.1:1'
writeFileSync(join(folder.path, 'old'), `zookeeper.connect=${CLOSED}`)

for (const [line, reason] of Object.entries({
  'migrate other --config old --undo': /usage/,
  'migrate zookeeper --config old --execute': /--connect is missing|file of the old broker/,
  [`migrate zookeeper --connect ${CLOSED} --config old --execute`]: /file of the old broker/
})) {
  test(`is refused: ${line}`, async () => {
    const { code, text } = await runCommand(line.split(' '), { cwd: folder.path })
    assert.match(text, reason)
    assert.equal(code, 1)
  })
}
