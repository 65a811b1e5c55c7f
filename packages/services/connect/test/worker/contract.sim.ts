// The client's failure contract for Connect tasks: each callback rejects, hangs and runs slowly.
import assert from 'node:assert/strict'
import type { SourceContext } from '../../src/connector.ts'
import { handleRequest, StandaloneHerder } from '../../src/index.ts'
import { type Bench, scenario } from './bench.ts'

const LIMIT_MS = 3000
const PROBE = `/health/tasks?stalledAfterMs=${LIMIT_MS}`
const hang = () => new Promise<void>(() => {})

const CALLBACKS = {
  sink: ['open()', 'conversion', 'write()', 'tick()', 'flush()', 'close()'],
  source: ['read()', 'conversion', 'onDelivered listener', 'onCommitted listener']
}

/** Starts a connector that copies one record. The first call of the given kind runs `act`. */
async function start({ host, cluster }: Bench, type: string, kind: string, act: () => Promise<void>) {
  let isFirst = true
  const on = async (step: string): Promise<void> => {
    if (step !== kind || !isFirst) return
    isFirst = false
    await act()
  }
  const sink = {
    write: () => on('write()'),
    tick: () => on('tick()'),
    flush: () => on('flush()'),
    close: () => on('close()')
  }
  async function* read({ onDelivered, onCommitted, signal }: SourceContext) {
    onDelivered(() => on('onDelivered listener'))
    onCommitted(() => on('onCommitted listener'))
    await on('read()')
    yield { topic: 'out', value: 'v', partition: { id: 0 }, offset: { at: 1 } }
    await new Promise((resolve) => signal.addEventListener('abort', resolve))
  }
  const converter = {
    fromConnect: () => on('conversion').then(() => Buffer.from('v')),
    toConnect: () => on('conversion').then(() => ({ schema: null, value: 'v' }))
  }
  host.plugins.add({ type: 'sink', name: 'sink', version: '1', open: () => on('open()').then(() => sink) })
  host.plugins.add({ type: 'source', name: 'source', version: '1', read })
  host.plugins.add({ type: 'converter', name: 'async', version: '1', create: () => converter })
  await cluster.kafka.producer().send('in', { value: 'v' })

  const herder = new StandaloneHerder(host)
  await herder.start()
  await herder.create({ name: 'c', 'connector.class': type, topics: 'in', 'value.converter': 'async' }, 'RUNNING')
  const isCommitted = async (): Promise<boolean> => (await herder.connectorOffsets('c')).length === 1
  return {
    herder,
    untilCommitted: () => cluster.until(isCommitted),
    status: async (url: string) =>
      (await handleRequest(herder, { method: 'GET', url, contentType: undefined, body: '' })).status
  }
}

for (const [type, kinds] of Object.entries(CALLBACKS)) {
  for (const kind of kinds) {
    const isAwaited = !kind.endsWith('listener')

    scenario(
      `${type} ${kind}: a hang is reported, and a restart names it and loses nothing`,
      async (bench, cluster) => {
        const { herder, status, untilCommitted } = await start(bench, type, kind, hang)
        await cluster.sleep(3 * LIMIT_MS)
        const isIdle = kind === 'read()' || kind === 'close()'
        assert.deepEqual([await status('/health'), await status(PROBE)], [200, isIdle ? 200 : 503])

        await herder.restartTask('c', 0)
        const named = bench.machine.warnings.filter((line) => line.includes('abandoned') && line.includes(kind))
        assert.equal(named.length, 1)
        await untilCommitted()
        assert.equal(await status(PROBE), 200)
        await herder.stop()
      }
    )

    scenario(`${type} ${kind}: a slow call finishes`, async (bench, cluster) => {
      const { herder, untilCommitted } = await start(bench, type, kind, () => cluster.sleep(4000))
      await untilCommitted()
      await cluster.sleep(4000)
      await herder.stop()
      assert.deepEqual([...bench.machine.warnings, ...bench.machine.errors], [])
    })

    scenario(
      `${type} ${kind}: a rejection without a reason is reported, and affects only its task`,
      async (bench, cluster) => {
        const { herder, untilCommitted } = await start(bench, type, kind, () => Promise.reject())
        await cluster.sleep(LIMIT_MS)
        assert.equal(herder.connectorStatus('c').tasks[0].state, isAwaited && kind !== 'close()' ? 'FAILED' : 'RUNNING')

        await herder.restartTask('c', 0)
        assert.notDeepEqual(bench.machine.errors, [])
        await untilCommitted()
        await herder.stop()
      }
    )
  }

  scenario(`${type}: an unreachable cluster does not fail the liveness probe`, async (bench, cluster) => {
    const { status } = await start(bench, type, 'conversion', async () => void cluster.cutOff('worker'))
    await cluster.sleep(10 * LIMIT_MS)
    assert.deepEqual([await status(PROBE), await status('/health/tasks?stalledAfterMs=soon')], [200, 400])
  })
}

scenario('a write of seven minutes is warned of, and does not fail its task', async (bench, cluster) => {
  const { herder, untilCommitted } = await start(bench, 'sink', 'write()', () => cluster.sleep(420_000))
  await cluster.sleep(420_000)
  await untilCommitted()
  assert.match(bench.machine.warnings.join('\n'), /still waiting.*write\(\) of in-0 at offset 0/)
  await herder.stop()
})
