// Repartition topics in a cluster that limits retention and timestamps.
import assert from 'node:assert/strict'
import { exactlyOnce, type Program, text } from '../simulated.ts'
import { DAY, limitsRetention, type Months, scenario } from './support.ts'

const NAME = 'app-moved-repartition'
const LIMITED = { topicConfigs: { 'retention.ms': String(2 * DAY) } }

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

function assertLossReported({ warnings }: Months): void {
  assert.equal(warnings.length, 1)
  assert.match(warnings[0], /deleted offsets 1 to 1 of app-moved-repartition-0.*retention\.ms/)
}

scenario('the refusal of an internal topic tells an administrator what to create', async (months) => {
  months.enforce(limitsRetention)
  const message = /create it with 1 partition and .*cleanup\.policy=delete.*retention\.ms=-1/
  await assert.rejects(months.start(program), { code: 'POLICY_VIOLATION', message })
})

scenario('records that expire from a repartition topic during a stop are reported', async (months) => {
  const first = await months.start(program, LIMITED)
  await months.send('till', 'sale')
  await first.close()
  await sendUnprocessed(months)
  await months.pause(3 * DAY)

  await months.start(program, LIMITED)
  await months.send('till', 'later')
  assert.deepEqual(await months.cluster.values('out'), ['sale', 'later'])
  assertLossReported(months)
})

scenario('records that expire from a repartition topic ahead of a running task are reported', async (months) => {
  await months.start(program, LIMITED)
  await months.send('till', 'sale')
  {
    using _ = months.cluster.inject('Fetch', { error: 'NOT_LEADER_OR_FOLLOWER' })
    await months.cluster.sleep(2000)
    await sendUnprocessed(months)
    await months.pause(3 * DAY)
  }

  await months.send('till', 'later')
  await months.cluster.sleep(2000)
  assert.deepEqual(await months.cluster.values('out'), ['sale', 'later'])
  assertLossReported(months)
})

for (const [guarantee, options] of Object.entries({ at_least_once: {}, exactly_once_v2: exactlyOnce })) {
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
