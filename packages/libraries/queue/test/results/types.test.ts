// The compiler checks this file. Its functions do not run.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { string } from '@odradek/client'
import { type JobHandler, Kafka, type Queue, type QueueOptions, type ResultQueue } from '@odradek/queue'

async function checkTypes<Options extends QueueOptions>(kafka: Kafka, options: Options, handler: JobHandler<number>) {
  const plain: Queue[] = [kafka.queue('a', options), kafka.queue<string, string>('b'), kafka.queue<number>('c', {})]
  await kafka.queue<number>('a').work(({ value }) => value + 1)
  // @ts-expect-error A queue without results has no progress.
  await plain[0].work((_, { progress }) => progress(1))

  const shared = { partitions: 1, results: { value: string() } }
  const inferred: string = await kafka.queue('a', shared).result('ticket')
  await kafka.queue<number>('a', { results: {} }).work(handler)

  const typed = kafka.queue<number, string>('a', { results: {} })
  plain.push(typed)
  await typed.work(async (_, { progress }) => String(progress(inferred)))
  // @ts-expect-error The result is a string.
  await typed.work(() => 1)
}

/** What programs without results do with the method. */
function checkOverloads(kafka: Kafka, plain: Queue<string>) {
  const configured: Queue<string> = kafka.queue<string>('a', JSON.parse('{}'))
  const same: [typeof configured, ReturnType<typeof kafka.queue<string>>] = [plain, plain]
  const annotated: ResultQueue<number, string> = kafka.queue('a', { results: {} })
  return [same, annotated]
}

test('the options of results are checked', async () => {
  void [checkTypes, checkOverloads]
  await using kafka = new Kafka({ brokers: '127.0.0.1:1' })
  for (const results of [true, null, { retentionMs: 0 }, { type: string() }, { value: 'json' }]) {
    assert.throws(() => kafka.queue('a', { results: results as never }), { code: 'INVALID_CONFIG' })
  }
})
