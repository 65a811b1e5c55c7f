// An application whose process is frozen, as on a paused virtual machine.
import assert from 'node:assert/strict'
import { exactlyOnce } from '../simulated.ts'
import { scenario } from './app.ts'

scenario('the time for which a process is suspended does not count towards task.timeout.ms', async (app, cluster) => {
  const streams = await app.start({ ...exactlyOnce, commitIntervalMs: 3000 })
  cluster.inject('EndTxn', { error: 'PRODUCER_FENCED', times: 1 })
  await app.send('a')
  await cluster.until(() => app.processed.length === 2)
  await cluster.sleep(50)

  cluster.sim.skip(3_600_000)
  await cluster.sleep(3000)
  assert.deepEqual([streams.state, streams.error], ['RUNNING', undefined])
})
