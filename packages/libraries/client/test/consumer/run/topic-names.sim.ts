// A topic of the application may have the name of a replay topic or of a former retry topic. No run skips its records.
import assert from 'node:assert/strict'
import { type ConsumerRecord, type RunOptions, retryTopics } from '../../../src/index.ts'
import { type Application, scenariosOn } from '../../support/application.ts'

const scenario = scenariosOn({ topics: { a: 1, dlq: 1 } })
const RETRY = { retry: retryTopics({ delaysMs: [100], create: true }) }
const NAMES: readonly [string, RunOptions][] = [
  ['a.replay', { deadLetter: 'dlq' }],
  ['a.retry.2', RETRY]
]
const RECORDS = ['v0', 'v1', 'v2']

function start({ kafka }: Application, to: string | string[] | RegExp, options: RunOptions = {}): string[] {
  const values: string[] = []
  void kafka.consumer({ groupId: 'g' }).run(to, ({ value }) => void values.push(String(value)), options)
  return values
}

for (const [name, options] of NAMES) {
  const own = { topic: name, partition: 0 }

  for (const isEmpty of [false, true]) {
    const state = isEmpty ? 'empty at first' : 'filled'

    for (const isBatch of [false, true])
      scenario(`another member gets all of ${name}, ${state}, beside ${isBatch ? 'runBatch' : 'run'}`, async (app) => {
        await app.cluster.createTopics({ [name]: 1 })
        if (!isEmpty) await app.fill(own, 3)
        const consumer = app.kafka.consumer({ groupId: 'g' })
        const handled: (ConsumerRecord | readonly ConsumerRecord[])[] = []
        void consumer[isBatch ? 'runBatch' : 'run'](
          'a',
          (given: (typeof handled)[0]) => void handled.push(given),
          options
        )
        await app.cluster.sleep(8000)
        if (isEmpty) await app.fill(own, 3)
        await app.cluster.sleep(20_000)
        assert.deepEqual(consumer.subscription().includes(name), false)

        const values = start(app, name)
        await app.cluster.sleep(12_000)
        assert.deepEqual([values, handled, await app.cluster.values('dlq')], [RECORDS, [], []])
      })

    for (const to of [['a', name], /^a/])
      scenario(`a run that subscribes to ${to} gets all of ${name}, ${state}`, async (app) => {
        await app.cluster.createTopics({ [name]: 1 })
        if (!isEmpty) await app.fill(own, 3)
        const values = start(app, to, { ...options, ...(options.deadLetter && { replayTopics: true }) })
        await app.cluster.sleep(8000)
        if (isEmpty) await app.fill(own, 3)
        await app.cluster.sleep(2000)
        assert.deepEqual(values, RECORDS)
      })
  }
}

scenario("a replay writes nothing to the application's own topic, and its advice works", async (app) => {
  await app.cluster.createTopics({ 'a.replay': 1 })
  await app.fill({ topic: 'a.replay', partition: 0 }, 1, 'own')
  await app.fill({ topic: 'a', partition: 0 }, 1)
  const replayed: string[] = []
  const handle = ({ topic, value }: ConsumerRecord) => {
    if (topic === 'a') throw new Error('the index is read-only')
    replayed.push(String(value))
  }
  void app.kafka.consumer({ groupId: 'g' }).run('a', handle, { deadLetter: 'dlq' })
  await app.cluster.sleep(8000)

  const replay = () => app.kafka.replayDeadLetters('dlq', { groupId: 'g' })
  await assert.rejects(replay(), { code: 'ILLEGAL_STATE', message: /delete a\.replay/ })
  assert.deepEqual(await app.cluster.values('a.replay'), ['own0'])

  await app.cluster.admin.deleteTopics(['a.replay'])
  await replay()
  await app.cluster.sleep(2000)
  assert.deepEqual(replayed, ['v0'])
})
