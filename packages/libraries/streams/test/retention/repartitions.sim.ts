// Repartition topics in a cluster that limits retention and timestamps.
import assert from 'node:assert/strict'
import type { KafkaStreams } from '../../src/index.ts'
import { atLeastOnce, exactlyOnce, type Program, text } from '../simulated.ts'
import { DAY, limitsRetention, type Months, scenario } from './support.ts'

const NAME = 'app-moved-repartition'
const LIMITED = { topicConfigs: { 'retention.ms': String(2 * DAY) } }

const ACCEPTING = { ...LIMITED, acceptStateLoss: [`${NAME}:deleted-records`] }

const program: Program = (builder) =>
  builder
    .stream('in', text)
    .repartition({ ...text, name: 'moved' })
    .to('out', text)

/** Writes a record as an upstream task does. */
async function sendUnprocessed(months: Months): Promise<void> {
  await using producer = months.cluster.kafka.producer({ enableIdempotence: false })
  await producer.send(NAME, { key: 'till', value: 'unprocessed', timestamp: months.now })
}

/** The application has stopped, stops again after a restart, and continues once the loss is accepted. */
async function assertLossStops(months: Months, streams: KafkaStreams | undefined): Promise<void> {
  const restart = () => months.start(program, LIMITED).catch(() => undefined)
  await months.send('till', 'later')
  for (const each of [() => streams, restart]) {
    const instance = await each()
    await months.cluster.until(() => instance === undefined || instance.state === 'ERROR')
    assert.match(
      months.warnings.splice(0).join(),
      /deleted offsets 1 to 1 of app-moved-repartition-0.*retention\.ms.*acceptStateLoss/
    )
  }
  assert.deepEqual(await months.cluster.values('out'), ['sale'])

  await months.start(program, ACCEPTING)
  await months.cluster.sleep(2000)
  assert.deepEqual(await months.cluster.values('out'), ['sale', 'later'])
  assert.match(months.warnings.join(), /^Results can be incomplete/)
}

scenario('the refusal of an internal topic tells an administrator what to create', async (months) => {
  months.enforce(limitsRetention)
  const message = /create it with 1 partition and .*cleanup\.policy=delete.*retention\.ms=-1/
  await assert.rejects(months.start(program), { code: 'POLICY_VIOLATION', message })
})

scenario('records that expire from a repartition topic during a stop need consent', async (months) => {
  const first = await months.start(program, LIMITED)
  await months.send('till', 'sale')
  await first.close()
  await sendUnprocessed(months)
  await months.pause(3 * DAY)

  await assertLossStops(months, await months.start(program, LIMITED).catch(() => undefined))
})

scenario('records that expire from a repartition topic ahead of a running task need consent', async (months) => {
  const streams = await months.start(program, LIMITED)
  await months.send('till', 'sale')
  {
    using _ = months.cluster.inject('Fetch', { error: 'NOT_LEADER_OR_FOLLOWER' })
    await months.cluster.sleep(2000)
    await sendUnprocessed(months)
    await months.pause(3 * DAY)
  }

  await assertLossStops(months, streams)
})

scenario('records that are deleted from an input before they are processed cause one warning', async (months) => {
  const first = await months.start(program, LIMITED)
  await months.send('till', 'sale')
  await first.close()
  await months.send('till', 'deleted')
  await months.cluster.admin.deleteRecords([{ topic: 'in', partition: 0, beforeOffset: 2 }])
  await months.send('till', 'later')

  await months.start(program, LIMITED)
  await months.cluster.sleep(2000)
  assert.deepEqual(await months.cluster.values('out'), ['sale', 'later'])
  assert.equal(months.warnings.length, 1)
  assert.match(months.warnings[0], /^Offsets 1 to 1 of in-0 were deleted/)
})

for (const [guarantee, options] of Object.entries({ at_least_once: atLeastOnce, exactly_once_v2: exactlyOnce })) {
  scenario(`the expiry of processed records is quiet: ${guarantee}`, async (months) => {
    const first = await months.start(program, { ...LIMITED, ...options })
    await months.send('till', 'sale')
    await months.cluster.sleep(1000)
    await first.close()
    await months.pause(3 * DAY)

    await months.start(program, { ...LIMITED, ...options })
    await months.send('till', 'later')
    await months.cluster.sleep(1000)
    assert.deepEqual(await months.cluster.values('out'), ['sale', 'later'])
    assert.deepEqual(months.warnings, [])
  })

  scenario(`a rejected timestamp is reported with its topic and the limit: ${guarantee}`, async (months) => {
    const limit = 'message.timestamp.before.max.ms'
    await months.send('till', 'sale', months.now - 3 * DAY)
    const first = await months.start(program, { ...options, topicConfigs: { [limit]: String(DAY) } })
    await months.cluster.sleep(8000)
    assert.match(String(first.error), new RegExp(`${NAME}.*${limit}`))

    const ops = [{ name: limit, value: String(30 * DAY) }]
    await months.cluster.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: NAME, ops }])
    await months.start(program, options)
    await months.cluster.sleep(3000)
    assert.deepEqual(await months.cluster.values('out'), ['sale'])
  })
}
