// A command whose output cannot be written, as on a full disk.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { Kafka, startKafka } from 'odradek'

const bin = join(import.meta.dirname, '../../packages/programs/odradek/bin/odradek.mjs')
const folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-output-'))
const broker = await startKafka()
const kafka = new Kafka({ brokers: broker.bootstrapServers })
await kafka.producer().sendBatch(
  'orders',
  Array.from({ length: 100 }, () => ({ value: 'x'.repeat(100) }))
)
after(async () => {
  await kafka.close()
  await broker.close()
  folder.remove()
})

/** A file may grow to one block, so the first write is cut short without an error. */
function runWithSmallFile(command: string): Promise<{ code: unknown; stderr: string }> {
  const line = `ulimit -f 1; '${process.execPath}' '${bin}' ${command} -b ${broker.bootstrapServers} > out`
  return new Promise((resolve) =>
    execFile('sh', ['-c', line], { cwd: folder.path }, (error, _, stderr) => resolve({ code: error?.code, stderr }))
  )
}

test('an export that is cut short fails', async () => {
  await kafka.admin().createTopics(Array.from({ length: 20 }, (_, index) => ({ name: `topic-${index}` })))

  const { code, stderr } = await runWithSmallFile('export')

  assert.equal(code, 1)
  assert.match(stderr, /The output is incomplete: EFBIG/)
})

test('a group commits no record that was not written', async () => {
  const { code } = await runWithSmallFile('consume orders --group g --from-beginning --num 100')

  const groups = await kafka.admin().listConsumerGroupOffsets(['g'])
  assert.equal(groups.get('g')?.offsets.get('orders-0')?.offset ?? 0, 0)
  assert.equal(code, 1)
})

test('kafka-storage fails when its new cluster id was not written', async () => {
  const storage = join(import.meta.dirname, '../../packages/programs/cli/bin/kafka-storage.mjs')
  const line = `ulimit -f 0; '${process.execPath}' '${storage}' random-uuid > out`

  await assert.rejects(promisify(execFile)('sh', ['-c', line], { cwd: folder.path }), {
    code: 1,
    stderr: /^The output is incomplete: EFBIG/
  })
})
