// The options of `odradek cluster recover` and `odradek node rejoin`, on the files of a stopped node.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { startKafka } from '../../src/index.ts'
import { runCommand } from '../support/run-command.ts'

const folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-recover-'))
const dataDir = join(folder.path, 'data')
const odradek = (line: string) => runCommand(line.split(' '), { cwd: folder.path })
const listFiles = () => readdirSync(dataDir, { recursive: true }).toSorted()

before(async () => (await startKafka({ dataDir })).stop())
after(() => folder.remove())

test('a refused command names the cause, and changes nothing', async () => {
  const files = listFiles()
  for (const [line, cause] of [
    ['cluster recover --lost none', /A majority of the voters 1 is not lost/],
    ['cluster recover --lost 1', /This is node 1, which is listed in --lost/],
    ['cluster recover --lost 7', /has no node 7/],
    ['cluster recover --lost two', /Specify the ids/],
    ['cluster recover --lost none --data data --config server.properties', /not both/],
    ['node rejoin --brokers 127.0.0.1:1', /changes files on this machine/]
  ] as const) {
    const { code, text } = await odradek(line)
    assert.match(text, cause, line)
    assert.notEqual(code, 0, line)
  }
  assert.deepEqual(listFiles(), files)
})

test('--again recovers a node whose majority is not lost, unless it is a dry run', async () => {
  const files = listFiles()
  assert.match((await odradek('cluster recover --lost none --again --dry-run')).text, /Nothing was changed/)
  assert.deepEqual(listFiles(), files)

  const { code, text } = await odradek('cluster recover --lost none --again')
  assert.match(text, /now the only voter/)
  assert.equal(code, 0)
  assert.notDeepEqual(listFiles(), files)
})
