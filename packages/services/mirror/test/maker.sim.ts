// The stand-alone MirrorMaker as a process: its connectors, its start and stop, and the failures that end it.
import assert from 'node:assert/strict'
import type { Settings } from '@odradek/connect'
import { type Flow, scenario } from './flow.ts'

const CONFIGS = 'mm2-odradek-configs.west.internal'
const [SOURCE, CHECKPOINT] = ['MirrorSourceConnector', 'MirrorCheckpointConnector']

async function runOnce(flow: Flow, settings: Settings): Promise<string[]> {
  const maker = await flow.start(settings)
  await flow.east.sleep(1500)
  const connectors = maker.status().map(({ connector }) => connector)
  await maker.stop()
  return connectors.sort()
}

/** A first run writes the session key, so that the next writes to the config topic are those of connectors. */
async function refuseConnectors(flow: Flow, times: number): Promise<void> {
  await runOnce(flow, { topics: 'none' })
  flow.east.inject('Produce', { error: 'INVALID_RECORD', clientId: 'west-mm2-odradek-configs', times })
}

scenario(
  'the leader writes changed connectors and deletes disabled ones, and a password does not count as a change',
  async (flow) => {
    const checkpoints = { 'emit.checkpoints.enabled': 'true' }
    const countWrites = async () =>
      (await flow.east.read(CONFIGS)).filter(({ rawKey }) => String(rawKey).startsWith('connector-')).length

    assert.deepEqual(await runOnce(flow, checkpoints), [CHECKPOINT, SOURCE])
    await runOnce(flow, { ...checkpoints, 'own.password': 'new' })
    assert.equal(await countWrites(), 2)

    assert.deepEqual(await runOnce(flow, {}), [SOURCE])
    assert.equal(await countWrites(), 4)
  }
)

scenario('a connector that cannot be written at first is written later', async (flow) => {
  await refuseConnectors(flow, 4)
  const maker = await flow.start({ 'emit.checkpoints.enabled': 'true' })
  await flow.east.until(() => maker.status().some(({ connector }) => connector === CHECKPOINT))
  assert.match(flow.machine.errors.join(), /could not be configured/)
})

scenario('a connector that can never be written makes the process exit', async (flow) => {
  await refuseConnectors(flow, 100)
  const maker = await flow.start()
  assert.match(String(await maker.failure()), /west->east: MirrorSourceConnector could not be configured/)
})

scenario('a task that keeps failing is restarted three times, and then makes the process exit', async (flow) => {
  await flow.createTopic('a')
  await flow.west.kafka.producer().send('a', { value: 'x'.repeat(1000) })
  const maker = await flow.start({ 'east.producer.max.request.size': '500' })

  assert.match(String(await maker.failure()), /task 0 of MirrorSourceConnector keeps failing.*max\.request\.size/)
  assert.equal(flow.warnings(/is being restarted/).length, 3)
  assert.equal(maker.status()[0].state, 'FAILED')
  assert.match(await flow.problems(), /MirrorSourceConnector-0 has failed.*max\.request\.size/)
})

scenario('a worker that its group refuses is a failure of the process', async (flow) => {
  const maker = await flow.start()
  for (const api of ['Heartbeat', 'JoinGroup'] as const) flow.east.inject(api, { error: 'GROUP_AUTHORIZATION_FAILED' })
  assert.match(String(await maker.failure()), /authoriz/i)
})

scenario('a startup that fails or is stopped leaves no worker and no clients', async (flow) => {
  for (const api of ['CreateTopics', 'JoinGroup'] as const) {
    using _ = flow.east.inject(api, { error: 'GROUP_AUTHORIZATION_FAILED' })
    const maker = flow.create()
    await assert.rejects(maker.start(), /authoriz/i)
    await maker.stop()
    assert.equal(await flow.machine.openConnections(), 0, api)
  }

  const joins = flow.east.inject('JoinGroup', {})
  const stopped = flow.create()
  await Promise.allSettled([stopped.start(), stopped.stop()])
  assert.equal(await flow.machine.openConnections(), 0)
  assert.equal(joins.count, 0)
})

scenario(
  'a new flow with wrong settings creates nothing, and one that has run continues with a misspelled setting',
  async (flow) => {
    const wrong: Settings[] = [
      { 'topics.exlude': 'secret' },
      { 'east.value.converter': 'JsonConverter' },
      { topics: '(' },
      { 'offset.lag.max': 'x' },
      { 'topic.filter.class': 'Own' },
      { 'replication.policy.class': 'Own' },
      { clusters: 'west' },
      { clusters: 'west,east,north' },
      { 'west->east.enabled': 'false # later' },
      { 'west->east.enabled': 'yes' }
    ]
    for (const settings of wrong) {
      await assert.rejects(flow.start(settings), { name: 'ConfigException' }, JSON.stringify(settings))
    }
    await assert.rejects(flow.start(wrong[0]), /did you mean topics\.exclude/)
    assert.equal((await flow.east.admin.listTopics()).size, 0)

    await runOnce(flow, {})
    assert.deepEqual(await runOnce(flow, wrong[0]), [SOURCE])
  }
)
