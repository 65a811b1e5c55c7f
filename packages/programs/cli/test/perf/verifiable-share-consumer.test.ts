import assert from 'node:assert/strict'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { startKafka } from 'odradek'
import { main } from '../../src/commands/kafka-verifiable-share-consumer.ts'
import { memoryIo } from '../support/memory-io.ts'

test('the reset strategy is set by a client with the settings of --command-config', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-share-'))
  writeFileSync(join(folder.path, 'settings'), 'client.id=from-file\n')
  await using broker = await startKafka({ logLevel: 'OFF' })
  const refusal = broker.inject('IncrementalAlterConfigs', { error: 'POLICY_VIOLATION', clientId: 'from-file' })
  const words = '--topic t --group-id g --max-messages 0 --offset-reset-strategy earliest --command-config settings'
  const io = memoryIo({ cwd: folder.path })
  await main(['--bootstrap-server', broker.bootstrapServers, ...words.split(' ')], io)
  assert.equal(refusal.count, 1)
  assert.match(io.stderr(), /Policy/i)
})
