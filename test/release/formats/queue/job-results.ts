// The tickets of a completed, a failed, a cancelled and a waiting job, with their records in the results topic.
import assert from 'node:assert/strict'
import { PermanentError } from 'odradek'
import { archived } from '../archive.ts'
import { readJson, writeJson } from '../format.ts'
import { startNode } from '../test-node.ts'

const options = { partitions: 1, results: { retentionMs: Infinity } }

export const jobResults = archived({
  name: 'job-results',
  title: 'tickets keep their outcomes, and a waiting job still gets its result',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<string, string>('exports', options)
    const stop = new AbortController()
    const working = queue.work(
      ({ value }, { progress }) => {
        progress(50)
        // A stack would put this machine's paths into the fixture.
        if (value === 'bad') throw Object.assign(new PermanentError('no such report'), { stack: '' })
        return value === 'huge' ? 'x'.repeat(2_000_000) : `${value}.csv`
      },
      { signal: stop.signal, onFailure() {} }
    )
    const tickets = [await queue.submit('good'), await queue.submit('bad')]
    const unstored = await queue.submit('huge')
    await Promise.allSettled([...tickets, unstored].map((ticket) => queue.result(ticket)))
    stop.abort()
    await working

    tickets.push(await queue.submit('cancelled', { id: 'a', delayMs: 3_600_000 }), await queue.submit('later'))
    await queue.cancel('a')
    writeJson('tickets.json', [...tickets, unstored])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    await using queue = node.kafka.queue<string, string>('exports', options)
    // Older fixtures have no result that could not be stored.
    const tickets = readJson<string[]>('tickets.json')
    for (const ticket of tickets.splice(4)) await assert.rejects(queue.result(ticket), { code: 'RESULT_NOT_STORED' })
    assert.deepEqual(await Promise.all(tickets.map((ticket) => queue.status(ticket))), [
      { state: 'completed', result: 'good.csv' },
      { state: 'failed', error: { name: 'PermanentError', message: 'no such report' } },
      { state: 'removed' },
      { state: 'waiting' }
    ])

    const working = queue.work(({ value }) => `${value}.csv`)
    assert.equal(await Promise.race([queue.result(tickets[3]), working]), 'later.csv')
  }
})
