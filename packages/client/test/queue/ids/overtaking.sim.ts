import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulateKafka } from 'odradek'

test('about 1,000 jobs with ids overtake a backlog, and the others run after it', () =>
  simulateKafka({ brokers: 1 }, async (cluster) => {
    await using kafka = cluster.kafka()
    const queue = kafka.queue<string>('sync')
    await queue.addMany(Array.from({ length: 1500 }, (_, at) => ({ value: `ordinary ${at}` })))
    await queue.addMany(Array.from({ length: 1200 }, (_, at) => ({ value: `named ${at}`, id: `${at}` })))

    const runs: string[] = []
    void queue.work(async ({ value }) => {
      runs.push(value)
      await cluster.sleep(10)
    })
    while (runs.length < 2700) await cluster.sleep(1000)

    const overtaking = runs.slice(0, runs.indexOf('ordinary 1499')).filter((run) => run.startsWith('named')).length
    assert.ok(overtaking > 900 && overtaking < 1100, `${overtaking} jobs overtook the backlog`)
    assert.equal(new Set(runs).size, 2700)
  }))
