// The threads of an instance share its stateDir. LMDB cannot run in virtual time, so a task only takes its lock.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import type { World } from '@odradek/world'
import { DiskStorage } from '../../src/state/disk/disk-storage.ts'
import { MemoryStorage } from '../../src/state/task-storage.ts'
import { exactlyOnce, type Program, SimulatedCluster, text } from '../simulated.ts'

test('a thread stays in its group while another one, which has lost its session, has the folder of its task', async (t) => {
  t.mock.method(DiskStorage, 'open', async ({ disk }: World, folder: string) => {
    await disk.mkdir(folder)
    const lock = await disk.lock(`${folder}/.lock`)
    return Object.assign(new MemoryStorage(), { close: () => lock.release() })
  })
  await simulate({ seed: 1 }, async (sim) => {
    const cluster = await SimulatedCluster.start(sim, { in: 1, out: 1 })
    const results = cluster.follow('out')
    let calls = 0
    const program: Program = (builder, sleep) =>
      builder
        .stream('in', text)
        .mapValues((_, value) => sleep(calls++ === 0 ? 20_000 : 0).then(() => value))
        .groupByKey(text)
        .reduce((a, b) => a + b, text)
        .toStream()
        .to('out', text)
    const run = async (): Promise<void> => {
      const options = { ...exactlyOnce, stateDir: '/state', numStreamThreads: 2, consumer: { maxPollIntervalMs: 4000 } }
      await using streams = cluster.instance('a', program, options)
      await streams.start()
      await cluster.send('in', [['k', 'v']])
      await cluster.until(() => streams.error ?? (results.length > 0 && streams.state === 'RUNNING'))
      assert.deepEqual([streams.error, results, calls], [undefined, ['k=v'], 2])
    }
    await sim.complete(run())
  })
})
