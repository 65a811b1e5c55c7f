// Paging and searching, compared with a plain list of all records.
import assert from 'node:assert/strict'
import { isUtf8 } from 'node:buffer'
import { after, before, test } from 'node:test'
import { compileFilter, isPlainText, readRecords, searchHint } from '@odradek/operations'
import { clientsOf } from '@odradek/server/console'
import { startConsole } from '@odradek/testkit/console'
import { type EmbeddedKafka, Kafka, startKafka } from 'odradek'

let kafka: EmbeddedKafka
let client: Kafka
before(async () => {
  kafka = await startKafka({ topics: [{ name: 'orders', partitions: 3 }, 'far'] })
  client = new Kafka({ brokers: kafka.bootstrapServers })
})
after(async () => {
  await client.close()
  await kafka.close()
})

const matches = (search: string, value: string) =>
  compileFilter(search)({
    partition: 0,
    offset: 83_340,
    timestamp: Date.UTC(2026, 0, 2),
    rawKey: null,
    rawValue: Buffer.from(value),
    headers: []
  })

test('the pages of a read or a search have every matching record once, in the order of its partition', async () => {
  let state = 7
  const random = (bound: number) => {
    state = (state * 48_271) % 2_147_483_647
    return state % bound
  }
  const now = Date.now()
  const sent = Array.from({ length: 300 }, () => ({
    partition: random(10) < 7 ? 0 : 1 + random(2),
    timestamp: now - random(1000),
    value: JSON.stringify({ n: random(10) })
  }))
  const offsets = await client.producer().sendBatch('orders', sent)
  const all = sent.map((record, at) => ({ ...record, offset: offsets[at].offset }))
  const clients = clientsOf(client, {})
  for (const from of ['newest', 'oldest'] as const)
    for (const [search, limit] of [
      [undefined, 110],
      ['value.n = 3', 9],
      ['value.n > 0', 130]
    ] as const) {
      const pages: { partition: number; offset: number }[] = []
      for (let after: string | undefined = ''; after !== undefined;) {
        const page = await readRecords(
          clients,
          { topic: 'orders', from, search, limit, after },
          new AbortController().signal
        )
        assert.ok(page.records.length === limit || !page.hasMore || search !== undefined)
        pages.push(...page.records)
        after = page.nextId
      }
      for (const partition of [0, 1, 2]) {
        const expected = all
          .filter((one) => one.partition === partition && matches(search ?? '', one.value))
          .map(({ offset }) => offset)
        const found = pages.filter((one) => one.partition === partition).map(({ offset }) => offset)
        assert.deepEqual(found, from === 'newest' ? expected.reverse() : expected, `${from} ${search}`)
      }
    }
})

test('a search that has not reached the end does not deny a record, and reports how much is left', async () => {
  await client.producer().sendBatch(
    'far',
    Array.from({ length: 21_000 }, (_, index) => ({ key: `o-${index}`, value: '' }))
  )
  // Each look at the clock takes a second, so that a page ends after its first round.
  const { world } = clientsOf(client, {})
  let nowMs = 0
  await using shown = await startConsole(client, {
    world: { ...world, clock: { ...world.clock, monotonicMs: () => (nowMs += 1000) } }
  })
  const first = await shown.page('/topics/far/records?search=key+%3D+o-1')
  assert.match(first, /20,000 records searched, and 1,000 more offsets remain.*No match so far/s)
  const next = /rel="next" href="([^"]+)"/.exec(first)?.[1].replaceAll('&amp;', '&')
  assert.match(await shown.page(`/topics/far/records${next}`), /up to the end.*>o-1</s)
})

test('a search sees strings without their escapes, long values, times and offsets as they are shown', () => {
  assert.ok(matches('Köln/West "alt"', String.raw`{"city":"K\u00f6ln\/West \"alt\""}`))
  assert.ok(matches('value.id = 7', JSON.stringify({ filler: 'x'.repeat(1_100_000), id: 7 })))
  assert.ok(matches('value.id = 9007199254740993', '{"id":9007199254740993}'))
  assert.ok(!matches('value.id = 9007199254740992', '{"id":9007199254740993}'))
  assert.ok(matches('timestamp > 2026-01-01 and timestamp < 2026-01-03 and offset = 83,340', ''))
})

test('a record is parsed once, however many conditions a search has', (t) => {
  const parse = t.mock.method(JSON, 'parse')
  assert.ok(!matches(Array.from({ length: 100 }, (_, at) => `$.id=${at + 1}`).join(' or '), '{"id":0}'))
  assert.equal(parse.mock.callCount(), 1)
})

test('a search that looks like a condition and is none gets a hint', () => {
  const meant = (search: string) => searchHint(search)?.split('it is: ')[1]
  assert.deepEqual(['userId = 17', 'Key = xml', '(key = xml)', 'key = xml', 'o-17'].map(meant), [
    'value.userId = 17',
    'key = xml',
    'key = xml',
    undefined,
    undefined
  ])
})

test('text is distinguished from other bytes at every position', () => {
  for (let at = 0; at < 10; at++)
    for (let byte = 0; byte < 256; byte++) {
      const bytes = Buffer.from(' ~ \x7f    é ')
      bytes[at] = byte
      const isControl = byte < 32 && ![9, 10, 13, 27].includes(byte)
      assert.equal(isPlainText(bytes), !isControl && isUtf8(bytes), `${byte} at ${at}`)
    }
})
