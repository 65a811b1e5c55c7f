// Jobs with ids beside a backlog of jobs without ids.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulateKafka } from 'odradek'

const config = { 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1 }
const createJobs = (length: number) => Array.from({ length }, (_, at) => ({ value: `ordinary ${at}` }))

test('any number of jobs with ids overtake a backlog', () =>
  simulateKafka({ brokers: 1, config }, async (cluster) => {
    await using kafka = cluster.kafka()
    const queue = kafka.queue<string>('sync')
    await queue.addMany(createJobs(1500))
    await queue.addMany(Array.from({ length: 1200 }, (_, at) => ({ value: `named ${at}`, id: `${at}` })))

    const runs: string[] = []
    void queue.work(async ({ value }) => {
      runs.push(value)
      await cluster.sleep(10)
    })
    while (runs.length < 2700) await cluster.sleep(1000)

    const overtaking = runs.slice(0, runs.indexOf('ordinary 1499')).filter((run) => run.startsWith('named')).length
    assert.equal(overtaking, 1200)
    assert.equal(new Set(runs).size, 2700)
  }))
