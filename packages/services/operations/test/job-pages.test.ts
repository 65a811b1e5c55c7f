// Searching and sorting the jobs of a queue whose brokers list at most four at once.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OdradekError } from '@odradek/base'
import { type JobFilter, matchesJobFilter } from '@odradek/protocol'
import { digestValue, type JobPageQuery, type QueueClients, readJobPage, readJobValue } from '../src/queues/index.ts'

type Job = Partial<Record<'customId' | 'group' | 'batch' | 'key' | 'ticket', string>> & {
  readonly priority?: number
  readonly attempts?: number
  readonly timestamp?: number
}

/** Each job has its index as its id, and `value` with that index as its value. */
function open(jobs: readonly Job[], schedules: readonly { id: string; nextRunAt: number }[] = []): QueueClients {
  const stored = jobs.map((job, at) => ({ id: `0:${at}`, key: null, rawValue: Buffer.from(`value${at}`), ...job }))
  const select = (filter: JobFilter) => stored.filter((job) => matchesJobFilter({ ...job, id: job.customId }, filter))
  const take = <T>(rows: readonly T[], limit: number) => {
    if (limit > 4 && rows.length > 4) throw new OdradekError('MESSAGE_TOO_LARGE', 'too large')
    return rows.slice(0, limit)
  }
  const queue = {
    async listWaiting({ limit, ...filter }: JobFilter & { limit: number }) {
      if (filter.group?.includes('\x1f')) throw new OdradekError('INVALID_CONFIG', 'not a group')
      return take(select(filter), limit).map((job) => ({ ...job, isActive: false }))
    },
    listDelayed: async () => [],
    listFailed: async ({ offset, limit }: { offset: number; limit: number }) =>
      stored.slice(offset, offset + limit).map((job) => ({ ...job, failedAt: 0, error: {} })),
    listSchedules: async ({ limit }: { limit: number }) => take(schedules, limit),
    getSchedule: async (wanted: string) => schedules.find(({ id }) => id === wanted),
    async [Symbol.asyncDispose]() {}
  }
  const admin = {
    listTopics: async () => new Set(['mail.jobs', 'mail.jobs.failed']),
    describeConfigs: () => ({ outcomes: async () => ({ values: new Map() }) }),
    listGroups: async () => []
  }
  return { admin: admin as never, openQueue: () => queue as never }
}

const QUERY: JobPageQuery = {
  queue: 'mail',
  state: 'waiting',
  filter: {},
  count: undefined,
  page: 1,
  after: undefined,
  search: '',
  sort: '',
  signal: new AbortController().signal
}

async function listIds(clients: QueueClients, query: Partial<JobPageQuery>): Promise<string> {
  const { rows } = await readJobPage(clients, { ...QUERY, ...query })
  return rows.map(({ id }) => id?.replace('0:', '')).join(' ')
}

test("a search matches a part of a name in any case, but only a job's complete id or ticket", async () => {
  const clients = open([{ ticket: 't12', key: 'Berlin' }, { ticket: 't123', batch: 'LINE' }, { customId: 'other' }])
  for (const [search, ids] of Object.entries({ lIn: '0 1', VALUE2: '2', t12: '0', t1: '', '0:1': '1', '0:': '' }))
    assert.equal(await listIds(clients, { search }), ids, search)
})

test('beyond the listed jobs, a search finds each job that has the text as its id, group or batch, once', async () => {
  const first = [{ customId: 'x' }, { group: 'x' }, { batch: 'x' }, { group: 'g', batch: 'x' }]
  const clients = open([...first, { customId: 'x', group: 'g' }, { group: 'x' }, { batch: 'x' }, { customId: 'xy' }])
  assert.equal(await listIds(clients, { search: 'x' }), '0 4 1 5 2 6 3')
  assert.equal((await readJobPage(clients, { ...QUERY, search: 'x' })).cutAt, 4)
  assert.equal(await listIds(clients, { search: 'x\x1f' }), '')
})

test('a search beyond the listed jobs never leaves the filter', async () => {
  for (const [filter, outside] of [
    [{ group: 'g' }, { group: 'x' }],
    [{ batch: 'b' }, { batch: 'x' }],
    [{ batch: 'b' }, { group: 'x', batch: 'b' }]
  ] as const) {
    const clients = open([...Array(4).fill(filter), outside, { ...filter, customId: 'x' }, { customId: 'x' }])
    assert.equal(await listIds(clients, { search: 'x', filter }), '5', JSON.stringify(outside))
  }
})

test('a schedule beyond the listed ones is found by its id, without the jobs of that id', async () => {
  const schedules = ['a', 'ab', 'c', 'd', 'b'].map((id, at) => ({ id, nextRunAt: -at }))
  const clients = open([{ customId: 'b' }], schedules)
  assert.equal(await listIds(clients, { state: 'schedules', search: 'b' }), 'b ab')
  assert.equal(await listIds(clients, { state: 'schedules', search: 'a', sort: 'time' }), 'ab a')
})

test('jobs are sorted in both directions, and an unknown order is refused', async () => {
  const clients = open([
    { timestamp: 20, priority: 2 },
    { timestamp: 30, attempts: 2 },
    { timestamp: 10, priority: 1, attempts: 1 }
  ])
  for (const [sort, ids] of Object.entries({
    time: '2 0 1',
    '-time': '1 0 2',
    priority: '1 2 0',
    '-attempts': '1 2 0'
  }))
    assert.equal(await listIds(clients, { sort }), ids, sort)
  await assert.rejects(listIds(clients, { sort: 'key' }), { code: 'USAGE' })
})

test('the value of a failed job is still found on a neighbouring page, and on no other', async () => {
  const clients = open(Array(401).fill({}))
  const query = { ...QUERY, state: 'failed', count: 401, page: 3 }
  const read = (at: number) =>
    readJobValue(clients, query, digestValue({ text: `value${at}` } as never)).then(
      ({ text }) => text,
      ({ code }) => code
    )
  const values = await Promise.all([99, 100, 399, 400].map(read))
  assert.deepEqual(values, ['NOT_FOUND', 'value100', 'value399', 'NOT_FOUND'])
})
