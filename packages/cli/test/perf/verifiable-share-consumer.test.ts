import assert from 'node:assert/strict'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Admin } from '@odradek/client/admin'
import { main } from '../../src/commands/kafka-verifiable-share-consumer.ts'
import { memoryIo } from '../support/memory-io.ts'

test('the reset strategy is set by a client with the settings of --command-config', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-share-'))
  writeFileSync(join(folder.path, 'settings'), 'client.id=from-file\n')
  t.mock.method(Admin.prototype, 'incrementalAlterConfigs', function (this: Admin) {
    throw new Error(`refused for ${[...this.metrics()][0].tags['client-id']}`)
  })
  const words = '--topic t --group-id g --max-messages 0 --offset-reset-strategy earliest --command-config settings'
  const io = memoryIo({ cwd: folder.path })
  await main(['--bootstrap-server', '127.0.0.1:1', ...words.split(' ')], io)
  assert.match(io.stderr(), /refused for from-file/)
})
