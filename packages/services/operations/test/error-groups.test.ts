import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ERROR_GROUPS_MAX, ErrorCounter, matchErrorGroup, toErrorPattern } from '../src/queues/error-groups.ts'

const failed = (message: string, offset: number, partition = 0) => ({
  id: `${partition}-${offset}`,
  error: { name: 'Error', message },
  failedAt: offset,
  partition,
  offset
})

test('a pattern omits ids, numbers and control characters, but keeps the name of the error', () => {
  const rows = [
    ['No order 17 for ann@example.com', 'No order # for #'],
    ['GET /users/3f2b8c1e-aaaa-4bcd-beef-0123456789ab/cart took 1.5s', 'GET /users/#/cart took #'],
    ['connect ECONNREFUSED 10.0.0.7:5432', 'connect ECONNREFUSED #:#'],
    ['注文17がありません', '注文#がありません'],
    ['first\n\u0007 second', 'first second'],
    ['x'.repeat(1000), `${'x'.repeat(291)}…`]
  ]
  for (const [message, pattern] of rows)
    assert.equal(toErrorPattern({ name: 'S3Error', message }), `S3Error: ${pattern}`)
})

test('the id of a group selects its counted jobs, but no later job and none of another topic', () => {
  const counted = [failed('a 1', 0), failed('b', 1), failed('a 2', 2), failed('a 3', 9, 2)]
  const counter = new ErrorCounter()
  for (const job of counted) counter.add(job)
  const [{ id, count }] = counter.listLargest('topic', 1).groups

  const jobs = [...counted, failed('a 4', 3), failed('a 5', 0, 1), failed('a 6', 0, 3)]
  const select = (topicId: string) => jobs.filter(matchErrorGroup({ id, topicId })).map((job) => job.id)
  assert.equal(count, 3)
  assert.deepEqual(select('topic'), ['0-0', '0-2', '2-9'])
  assert.deepEqual(select('created again'), [])
})

test('jobs beyond the limit of groups are counted as others, and known groups keep growing', () => {
  const counter = new ErrorCounter()
  const toWord = (at: number) => String(at).replace(/\d/g, (digit) => 'abcdefghij'[Number(digit)])
  for (let at = 0; at < ERROR_GROUPS_MAX + 5; at++) counter.add(failed(toWord(at), at))
  counter.add(failed('c', ERROR_GROUPS_MAX + 5))

  const { groups, otherCount } = counter.listLargest('topic', Infinity)
  assert.deepEqual([groups.length, otherCount, groups[0].error, groups[0].count], [ERROR_GROUPS_MAX, 5, 'Error: c', 2])
})

test('the messages of a group keep rare status codes, ignore ids, and account for every job', () => {
  const list = (messages: readonly string[]) => {
    const counter = new ErrorCounter()
    for (const [at, message] of messages.entries()) counter.add(failed(message, at))
    return counter.listLargest('topic', 1).groups[0].messages.map(({ count, error }) => `${count} ${error}`)
  }
  const many = (toMessage: (at: number) => string) => Array.from({ length: 50 }, (_, at) => toMessage(at))

  assert.deepEqual(list(many((at) => `Order #${at}: status ${at === 20 ? 404 : 503}`)), [
    '49 Error: Order ##: status 503',
    '1 Error: Order ##: status 404'
  ])
  assert.deepEqual(list(many((at) => `${at} of ${at * 7}`)), ['50 Error: # of #'])
  assert.deepEqual(list(many((at) => `${at} `.repeat(200 + at))).length, 1)
  assert.deepEqual(list(['plain', 'plain']), ['2 Error: plain'])
})
