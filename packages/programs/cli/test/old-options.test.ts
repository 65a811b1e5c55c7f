import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withoutOldOptions } from '../src/zookeeper/old-options.ts'
import { memoryIo } from './support/memory-io.ts'

test('options of Kafka 2 are replaced only where a command lacks them and has their successor', async () => {
  const replaced = (names: string, line: string): Promise<string> => {
    const specs = names.split(' ').map((name) => ({ name, description: '', argument: { type: 'String' as const } }))
    return withoutOldOptions(specs, line.split(' '), memoryIo()).then((argv) => argv.join(' '))
  }
  assert.equal(
    await replaced('bootstrap-server include', '--broker-list=a:1 --whitelist t.*'),
    '--bootstrap-server a:1 --include t.*'
  )
  assert.equal(
    await replaced('bootstrap-server', '--zookeeper unused --bootstrap-server a:1'),
    '--bootstrap-server a:1'
  )
  for (const [names, line] of [
    ['bootstrap-server broker-list', '--broker-list 1,2'],
    ['files', '--zookeeper unused'],
    ['bootstrap-server topic', '--topic --broker-list x'],
    ['bootstrap-server', '--zookeeper']
  ])
    assert.equal(await replaced(names, line), line)
})
