import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createSimulation } from '@odradek/world/sim'
import { readOptions } from '../../src/runtime/options.ts'
import { StateFolder } from '../../src/state/disk/state-folder.ts'

const [FIRST, SECOND] = ['A', 'B'].map((letter) => letter.repeat(22))

for (const [system, owner, other] of [
  ['macos', 'Billing', 'billing'],
  ['macos', 'caf\u00e9/app', 'cafe\u0301/app'],
  ['windows', 'app', 'app.']
] as const)
  test(`${system}: ${other} neither uses nor deletes the state of ${owner}`, async () => {
    const sim = createSimulation({ seed: 1, disk: { system } })
    const folder = (applicationId: string) =>
      new StateFolder(sim.node('a').world, readOptions({ applicationId, stateDir: '/state' }).settings)
    const start = (id: string, processId: string): Promise<string> => {
      const opened = folder(id)
      return opened.start(processId).finally(() => opened.close())
    }
    await sim.complete(start(owner, FIRST))
    await sim.complete(assert.rejects(start(other, SECOND), /another applicationId or stateDir/))
    await sim.complete(folder(other).deleteAll())
    assert.equal(await sim.complete(start(owner, SECOND)), FIRST)
    await sim.complete(folder(owner).deleteAll())
    assert.equal(await sim.complete(start(owner, SECOND)), SECOND)
  })

test('a task whose stores fail to open is free for the next attempt', async () => {
  const sim = createSimulation({ seed: 1 })
  const { world, storage } = sim.node('a')
  const folder = new StateFolder(world, readOptions({ applicationId: 'app', stateDir: '/state' }).settings)
  storage.failNext({ operation: 'mkdir', path: /0_0$/, code: 'EIO' })
  await sim.complete(assert.rejects(folder.openTask('0_0', []), { code: 'EIO' }))
  assert.equal(folder.isInUse('0_0'), false)
})
