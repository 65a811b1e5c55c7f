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

test('a priority holds beyond 1,000 overtakings of a growing backlog', () =>
  simulateKafka({ brokers: 1, config }, async (cluster) => {
    await using kafka = cluster.kafka()
    const queue = kafka.queue<string>('sync')
    await queue.addMany([...createJobs(40), { value: 'urgent', priority: 1 }])

    let [urgentCount, ordinaryInRow] = [0, 0]
    const waits: number[] = []
    void queue.work(async ({ value }) => {
      await cluster.sleep(30)
      if (value !== 'urgent') return void ordinaryInRow++

      waits.push(ordinaryInRow)
      ordinaryInRow = 0
      if (++urgentCount < 1200) await queue.addMany([...createJobs(10), { value: 'urgent', priority: 1 }])
    })
    while (urgentCount < 1200) await cluster.sleep(1000)
    assert.ok(Math.max(...waits.slice(1)) <= 2, `an urgent job waited for ${Math.max(...waits)} others`)
  }))
