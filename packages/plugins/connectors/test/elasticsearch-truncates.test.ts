import assert from 'node:assert/strict'
import { test } from 'node:test'
import { generationHeader, requestedHeader, type Settings } from '@odradek/connect'
import { toRecords } from '@odradek/testkit/connect-records'
import { openSink, type Response } from './sinks.ts'

test('a snapshot that removes rows stops the sink, unless a user has requested it', async () => {
  const value = { op: 't', source: { txId: null }, before: null, after: null }
  const headers = [generationHeader({ id: 2, isComplete: false })]
  const open = () => openSink('ElasticsearchSink', { 'connection.url': 'http://127.0.0.1:1/' }, () => ({ status: 200 }))

  await assert.rejects((await open()).write([{ value, headers }]), /a snapshot replaces its rows. To remove/)

  const requested = await open()
  await requested.write([{ value, headers: [...headers, requestedHeader()] }])
  assert.match(requested.warnings.join(), /keeps the documents/)
})

const ADDRESS = { 'connection.url': 'http://127.0.0.1:1/' }

/**
 * Writes deliveries such as `a1 a- b2`: a topic, and a key or a hyphen for a truncate. Returns the documents that were
 * sent, and the messages of the rejected records.
 */
async function deliver(deliveries: string[], count: Response, { isInOrder = true } = {}) {
  const sent: string[] = []
  const rejected: string[] = []
  const { connector } = await openSink('ElasticsearchSink', ADDRESS, ({ url, body }) => {
    if (url.includes('/_count')) return url.includes('/a/') ? count : { status: 200, body: { count: 1 } }
    if (!url.includes('_bulk')) return { status: 200 }

    const lines = String(body).trim().split('\n')
    const documents = lines.flatMap((line) => JSON.parse(line).index ?? [])
    sent.push(...documents.map(({ _index, _id }) => _index + _id))
    return { status: 200, body: { errors: false, items: documents.map(() => ({ index: { status: 201 } })) } }
  })
  const sink = await connector.open({
    settings: ADDRESS,
    signal: new AbortController().signal,
    reject: async (_, error) => void rejected.push(error.message),
    endOffset: async () => Number.POSITIVE_INFINITY,
    isInOrder: async () => isInOrder,
    log: () => {}
  })
  const truncate = { op: 't', source: {}, before: null, after: null }
  for (const delivery of deliveries) {
    const words = delivery.split(' ')
    await sink.write(
      toRecords(
        words.map(([topic, key]) => (key === '-' ? { topic, value: truncate } : { topic, key, value: { key } }))
      )
    )
  }
  return { sent: sent.sort().join(' '), rejected }
}

test('a truncate passes an empty or missing index, and discards only the earlier rows of its own topic', async () => {
  for (const count of [{ status: 200, body: { count: 0 } }, { status: 404 }])
    assert.deepEqual(await deliver(['b1', 'a1 b2 a2 a- a3 b3'], count), { sent: 'a3 b1 b2 b3', rejected: [] })
})

test('a truncate is rejected unless it is in order and its index is known to be empty', async () => {
  const empty = { status: 200, body: { count: 0 } }
  const rows: [Parameters<typeof deliver>, advice: RegExp][] = [
    [[['a1 a- a2'], { status: 200, body: { count: 1 } }], /empty the index a /],
    [[['a1 a- a2'], { status: 403 }], /empty the index a /],
    // The count omits the documents since the last refresh.
    [[['a1', 'a- a2'], empty], /empty the index a /],
    [[['a1 a- a2'], empty, { isInOrder: false }], /a new topic and index/]
  ]
  for (const [given, advice] of rows) {
    const { sent, rejected } = await deliver(...given)
    assert.deepEqual([sent, rejected.length], ['a1 a2', 1])
    assert.match(rejected[0], advice)
  }
})

test('the sink appends unless its ids are the keys, and needs truncates only if it deletes by key', async () => {
  const { connector } = await openSink('ElasticsearchSink', ADDRESS, () => ({ status: 200 }))
  const deletes = { 'behavior.on.null.values': 'delete' }
  const rows: [Settings, appendedTopics: string[], needsTruncates: boolean][] = [
    [deletes, [], true],
    [{ 'behavior.on.null.values': 'ignore' }, [], false],
    [{ ...deletes, 'key.ignore': 'true' }, ['a', 'b'], false],
    [{ ...deletes, 'topic.key.ignore': 'b' }, ['b'], true],
    [{ 'behavior.on.null.values': 'ignore', 'data.stream.type': 'logs', 'data.stream.dataset': 'd' }, ['a', 'b'], false]
  ]
  for (const [given, ...expected] of rows) {
    const settings = { ...ADDRESS, ...given }
    const appended = ['a', 'b'].filter((topic) => connector.appending?.(settings, topic) !== undefined)
    assert.deepEqual([appended, connector.needsTruncates?.(settings)], expected, JSON.stringify(given))
  }
})
