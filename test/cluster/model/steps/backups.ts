// Backups are made and pruned with all their options, and their files are damaged.
import assert from 'node:assert/strict'
import { type BackupOptions, backUp, verify } from '@odradek/backup'
import { DAY_MS } from '../model.ts'
import type { Drawn, Scenario, Step } from '../scenario.ts'

function drawOptions(scenario: Scenario): Drawn<BackupOptions> {
  const { random } = scenario
  const picked = scenario.pickTopic()
  const some = picked === undefined ? undefined : [picked.name]
  const isSelection = random.chance(0.2)

  return {
    topics: isSelection ? some : undefined,
    excluded: !isSelection && random.chance(0.1) ? some : undefined,
    keep: random.chance(isSelection ? 0.6 : 0.2) ? random.pick([{ count: 2 }, { ageMs: 90 * DAY_MS }]) : undefined,
    isFull: random.chance(0.1),
    isDryRun: scenario.backups.length > 0 && random.chance(0.05)
  }
}

function forgetPruned(scenario: Scenario, pruned: readonly number[], { keep, topics }: BackupOptions): void {
  const { count = 1, ageMs = 0 } = keep ?? { count: Infinity }
  const promised = [
    ...scenario.backups.slice(-count),
    ...scenario.backups.filter(({ timeMs }) => scenario.now - timeMs < ageMs)
  ]
  if (topics !== undefined) promised.push(...scenario.backups.filter(({ isSelection }) => !isSelection))
  promised.push(...scenario.backups.filter(({ hasLostRecords }) => hasLostRecords))
  for (const { number } of promised) assert.ok(!pruned.includes(number), `backup ${number} is kept`)

  scenario.backups = scenario.backups.filter(({ number }) => !pruned.includes(number))
}

export async function backUpWith(scenario: Scenario, options: BackupOptions): Promise<'done'> {
  const { number, problems, pruned } = await scenario.runJob((job) => backUp(job, options))
  scenario.note({ number, pruned, ...options })
  assert.deepEqual(problems, [])
  if (options.isDryRun) return 'done'

  const { topics = [...scenario.state.topics.keys()], excluded = [] } = options
  const copied = topics.filter((name) => !excluded.includes(name))
  const isSelection = options.topics !== undefined
  scenario.backups.push({ ...scenario.moment(), number, copied, isSelection, excluded, mayBeDamaged: false })
  forgetPruned(scenario, pruned, options)
  return 'done'
}

export const makeBackup: Step = {
  name: 'make a backup',
  weight: 7,
  run: (scenario) => backUpWith(scenario, drawOptions(scenario))
}

const damageChunk: Step = {
  name: 'damage a chunk',
  weight: 1,
  async run(scenario) {
    const { storage, world } = scenario.operator
    const chunks = storage.list().filter((path) => path.startsWith(scenario.location) && path.endsWith('.log'))
    if (chunks.length === 0) return 'skipped'

    const path = scenario.random.pick(chunks)
    const { length } = storage.peek(path)
    scenario.note(path)

    if (length === 0 || scenario.random.chance(0.5)) {
      await world.disk.unlink(path)
    } else {
      // A backup does not read its old chunks, and learns of a changed one from a verification.
      storage.flipBit(path, scenario.random.below(length))
      await scenario.runJob(verify)
    }

    for (const backup of scenario.backups) backup.mayBeDamaged = true
    return 'done'
  }
}

export const backupSteps = [makeBackup, damageChunk]
