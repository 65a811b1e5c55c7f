// The limits of the control channel's input: its longest line, and its end.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { serveChannel } from '../src/test-host/channel.ts'

/** Returns the ids of the replies that were written, through a slow pipe, before the channel ended. */
async function repliedIds(text: string): Promise<unknown[]> {
  const ids: unknown[] = []
  await serveChannel({
    input: Readable.from([Buffer.from(text)]),
    async write(line: string) {
      await new Promise((resolve) => setImmediate(resolve))
      ids.push(JSON.parse(line).id)
    }
  })
  return ids.slice(1)
}

test('the channel ends only after its replies are written, including that of a last line without a break', async () => {
  assert.deepEqual(await repliedIds('{"id":1}\n{"id":2}'), [1, 2])
})

test('a line may have exactly 1 MiB', async () => {
  assert.deepEqual(await repliedIds(`${'{"id":1}'.padEnd(2 ** 20)}\n`), [1])
  assert.deepEqual(await repliedIds(`${'{"id":1}'.padEnd(2 ** 20 + 1)}\n`), [null])
})
