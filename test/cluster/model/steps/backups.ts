// Backups are made and pruned with all their options, and their files are damaged.
import assert from 'node:assert/strict'
import { type BackupOptions, backUp, verify } from '@odradek/backup'
import { DAY_MS } from '../model.ts'
import type { Drawn, Life, Step } from '../scenario.ts'

function drawOptions(life: Life): Drawn<BackupOptions> {
  const { random } = life
  const picked = life.pickTopic()
  const some = picked === undefined ? undefined : [picked.name]
  const isSelection = random.chance(0.2)

  return {
    topics: isSelection ? some : undefined,
    excluded: !isSelection && random.chance(0.1) ? some : undefined,
    keep: random.chance(isSelection ? 0.6 : 0.2) ? random.pick([{ count: 2 }, { ageMs: 90 * DAY_MS }]) : undefined,
    isFull: random.chance(0.1),
    isDryRun: life.backups.length > 0 && random.chance(0.05)
  }
}

function forgetPruned(life: Life, pruned: readonly number[], { keep, topics }: BackupOptions): void {
  const { count = 1, ageMs = 0 } = keep ?? { count: Infinity }
  const promised = [...life.backups.slice(-count), ...life.backups.filter(({ timeMs }) => life.now - timeMs < ageMs)]
  if (topics !== undefined) promised.push(...life.backups.filter(({ isSelection }) => !isSelection))
  promised.push(...life.backups.filter(({ hasLostRecords }) => hasLostRecords))
  for (const { number } of promised) assert.ok(!pruned.includes(number), `backup ${number} is kept`)

  life.backups = life.backups.filter(({ number }) => !pruned.includes(number))
}

export async function backUpWith(life: Life, options: BackupOptions): Promise<'done'> {
  const { number, problems, pruned } = await life.runJob((job) => backUp(job, options))
  life.note({ number, pruned, ...options })
  assert.deepEqual(problems, [])
  if (options.isDryRun) return 'done'

  const { topics = [...life.state.topics.keys()], excluded = [] } = options
  const copied = topics.filter((name) => !excluded.includes(name))
  const isSelection = options.topics !== undefined
  life.backups.push({ ...life.moment(), number, copied, isSelection, excluded, mayBeDamaged: false })
  forgetPruned(life, pruned, options)
  return 'done'
}

export const makeBackup: Step = {
  name: 'make a backup',
  weight: 7,
  run: (life) => backUpWith(life, drawOptions(life))
}

const damageChunk: Step = {
  name: 'damage a chunk',
  weight: 1,
  async run(life) {
    const { storage, world } = life.operator
    const chunks = storage.list().filter((path) => path.startsWith(life.location) && path.endsWith('.log'))
    if (chunks.length === 0) return 'skipped'

    const path = life.random.pick(chunks)
    const { length } = storage.peek(path)
    life.note(path)

    if (length === 0 || life.random.chance(0.5)) {
      await world.disk.unlink(path)
    } else {
      // A backup does not read its old chunks, and learns of a changed one from a verification.
      storage.flipBit(path, life.random.below(length))
      await life.runJob(verify)
    }

    for (const backup of life.backups) backup.mayBeDamaged = true
    return 'done'
  }
}

export const backupSteps = [makeBackup, damageChunk]
