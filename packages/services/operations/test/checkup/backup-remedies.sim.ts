// The doctor's remedies for a backup that is missing or too old, and for an unfinished restore.
import assert from 'node:assert/strict'
import { backUp, type Job, openArchive, prune, release, restore } from '@odradek/backup'
import { Admin, Cluster } from '@odradek/client/internal'
import { examineCluster } from '@odradek/operations/checkup'
import { hostOf, PORT, TOPIC } from '../../../../../test/cluster/sim-cluster.ts'
import { follow } from '../support/follow-remedy.ts'
import { type Site, scenario } from '../support/site.ts'

const settings = { 'odradek.backup.max.age.ms': '20000' }

function openJob(site: Site): Job & AsyncDisposable {
  const { world } = site.cluster.sim.node('backup')
  const cluster = new Cluster({ world, brokers: [`${hostOf(1)}:${PORT}`] })
  const admin = new Admin(cluster)
  const archive = openArchive(world, '/backups', new AbortController().signal)
  const reporter = { warn: () => {}, progress: () => {} }
  return { cluster, admin, archive, reporter, [Symbol.asyncDispose]: () => admin.close() }
}

scenario('the remedies for an overdue backup', { brokers: 1, isCombined: true, settings }, async (site) => {
  await using job = openJob(site)

  await follow(site, 'backup-overdue', /Run odradek backup/, () => backUp(job))
  await follow(site, 'backup-overdue', /(\S+) sets the limit, and (-1) disables/, (name, value) =>
    job.admin.incrementalAlterConfigs([{ type: 'BROKER', name: '', ops: [{ name, value }] }])
  )
})

scenario(
  'without a limit, the doctor follows the schedule of the backups',
  { brokers: 1, isCombined: true },
  async (site) => {
    await using job = openJob(site)
    const ageBy = async (days: number) => {
      const value = String(job.cluster.world.clock.now() - days * 86_400_000)
      await job.admin.incrementalAlterConfigs([
        { type: 'BROKER', name: '', ops: [{ name: 'odradek.backup.last.ms', value }] }
      ])
    }
    const isOverdueAfter = async (days: number) => {
      await ageBy(days)
      return (await examineCluster(site.clients)).findings.some(({ check }) => check === 'backup-overdue')
    }

    await backUp(job)
    assert.deepEqual([await isOverdueAfter(7.5), await isOverdueAfter(8.5)], [false, true], 'the first backup')

    for (const [interval, limit] of [
      [7, 14],
      [0.25, 2]
    ]) {
      await ageBy(interval)
      await backUp(job)
      assert.deepEqual(
        [await isOverdueAfter(limit - 0.5), await isOverdueAfter(limit + 0.5)],
        [false, true],
        `every ${interval} days`
      )
    }
  }
)

scenario('the remedy for a restore that was interrupted', { brokers: 1, isCombined: true }, async (site) => {
  await using job = openJob(site)
  await site.fill(5)
  await backUp(job)

  const copy = { topics: [TOPIC], newName: 'copy' }
  const progress = (step: string) => assert.notEqual(step, 'Restoring', 'interrupted')
  await assert.rejects(restore({ ...job, reporter: { ...job.reporter, progress } }, copy), /interrupted/)

  await follow(site, 'restore-unfinished', /repeat its command.*\ncopy$/, () => restore(job, copy))
})

scenario('the remedy for a held backup', { brokers: 1, isCombined: true }, async (site) => {
  await using job = openJob(site)
  await job.admin.createTopics(['late'])
  await site.fill(5, 'late')
  await backUp(job)

  // The metadata lacks the topic and the backup timestamp, as after a rollback of the data directory.
  await job.admin.deleteTopics(['late'])
  const ops = [{ name: 'odradek.backup.marks', op: 'DELETE' as const }]
  await job.admin.incrementalAlterConfigs([{ type: 'BROKER', name: '', ops }])
  await site.pass(1000)
  await backUp(job)

  await follow(site, 'backup-held', /odradek backup LOCATION --release (\d+)/, async (number) => {
    await restore(job, { backup: 1, topics: ['late'], newName: 'found' })
    await release(job, Number(number))
    assert.deepEqual((await prune(job, { keep: { count: 1 } })).pruned, [1])
    await backUp(job)
  })
})
