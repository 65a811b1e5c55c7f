// When a snapshot waits for Kafka, and when it yields to other statements.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SourceRecord } from '@odradek/connect'
import { partial } from '@odradek/testkit/partial'
import type { Source } from '../src/session.ts'
import { omitsTruncate } from '../src/topics.ts'
import { NO_RESPONSE } from './fake-driver.ts'
import { FakePrimary } from './fake-primary.ts'

test('a generation completes only after its loading records are acknowledged', async (t) => {
  // The first table gets a blocking snapshot, and the second an incremental one.
  const server = new FakePrimary(t).create('a', [1, 2, 3, 4, 5])
  const task = await server.start({ 'unlogged.changes': 'snapshot', 'skipped.operations': 'none' })
  server.create('b', [1, 2, 3, 4, 5])
  await task.pass(2000)
  await task.stop()

  const records = task.batches.flat()
  for (const table of ['a', 'b']) {
    const isIn =
      (phase: string) =>
      ({ topic, headers }: SourceRecord) =>
        topic === `db.public.${table}` && headers?.some(({ value }) => String(value).startsWith(`${phase}:`))
    const between = records.slice(records.findLastIndex(isIn('loading')), records.findIndex(isIn('complete')))
    assert.ok(records.some(isIn('complete')), `${table} is complete`)
    assert.ok(
      between.some(({ storesOffsets }) => storesOffsets),
      `${table} waits for Kafka`
    )
  }
})

test('a snapshot releases its locks only when another statement waits', async (t) => {
  for (const isIncremental of [false, true]) {
    const server = new FakePrimary(t).create('a', [1])
    const running = isIncremental ? await server.start({ 'unlogged.changes': 'snapshot' }) : undefined
    let hasWaiter = false
    server.intercept = (text) =>
      text.startsWith('FETCH') ? NO_RESPONSE : hasWaiter && text.includes('locks waiting') && [['1']]
    server.create('b', [1])
    const task = running ?? (await server.start())
    await task.pass(2000)
    assert.equal(server.matching(/pg_terminate_backend/).length, 0)

    hasWaiter = true
    await task.pass(200)
    assert.equal(server.matching(/pg_terminate_backend/).length, 1)
    await task.stop()
  }
})

test('a generation replaces a truncate only if the routed topic is compacted, or a transform would drop it', async () => {
  const rows: [table: string, Partial<Source['settings']>, cause: RegExp | undefined][] = [
    ['plain', {}, undefined],
    ['compacted', {}, /^the topic routed.compacted is compacted/],
    ['plain', { dropsTruncates: true }, /^the topic routed.plain has no envelopes/],
    ['compacted', { resnapshots: false }, undefined],
    ['compacted', { skipped: new Set(['t']) }, undefined]
  ]
  for (const [i, [name, given, cause]] of rows.entries()) {
    const warnings: string[] = []
    const source = partial<Source>({
      settings: partial<Source['settings']>({
        resnapshots: true,
        skipped: new Set(),
        tableTopic: (table: { name: string }) => table.name,
        routedTopic: (topic: string) => `routed.${topic}`,
        ...given
      }),
      context: { isCompacted: async (topic: string) => topic === 'routed.compacted' },
      warn: (message: string) => warnings.push(message)
    })
    assert.equal(await omitsTruncate(source, { schema: 'public', name }), cause !== undefined, `row ${i}`)
    assert.match(warnings.join(), cause ?? /^$/)
  }
})
