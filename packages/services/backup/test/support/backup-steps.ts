// Steps that the scenarios of backups share. Their topic is `orders`, with one partition.
import assert from 'node:assert/strict'
import type { RestoreOptions } from '@odradek/backup'
import { sweepSeeds } from '@odradek/testkit'
import type { Disk } from '@odradek/world'
import type { ClusterOptions } from '../../../../../test/cluster/sim-cluster.ts'
import { BackupFixture, FOLDER } from './backup-fixture.ts'

export const ORDERS = { topic: 'orders', partition: 0 }
/** With these two, each record of `write` gets a fetch, and so a chunk, of its own. */
const SMALL_FETCHES = { 'fetch.max.bytes': '1024' }
const PADDING = { padding: 'x'.repeat(500) }
export const COMPACTED = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' }

export function scenario(
  title: string,
  steps: (fixture: BackupFixture) => Promise<void>,
  options?: Partial<ClusterOptions>
): void {
  const settings = { ...SMALL_FETCHES, ...options?.settings }
  sweepSeeds(title, { seeds: 1 }, async (sim) => {
    await sim.complete(steps(await BackupFixture.start(sim, { brokers: 1, ...options, settings })))
  })
}

export async function create(
  fixture: BackupFixture,
  configs: Record<string, string> = {},
  name = 'orders'
): Promise<void> {
  await fixture.admin.createTopics([{ name, numPartitions: 1, configs }])
}

export async function configure(fixture: BackupFixture, configs: Record<string, string>): Promise<void> {
  const ops = Object.entries(configs).map(([name, value]) => ({ name, value }))
  await fixture.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'orders', ops }])
}

/** Writes records such as `ann=1 bob=`, of which the second is a tombstone. */
export async function write(fixture: BackupFixture, records: string, topic = 'orders'): Promise<void> {
  await using producer = fixture.kafka.producer()
  for (const record of records.split(' ')) {
    const [key, value] = record.split('=')
    await producer.send(topic, { partition: 0, key, value: value || null, headers: PADDING })
  }
}

/** The records in the form of `write`, without those of `compactUntil`. */
export async function contents(fixture: BackupFixture, topic = 'orders'): Promise<string> {
  const rows = (await fixture.read(topic)).filter(({ key }) => key !== 'filler')
  return rows.map(({ key, value }) => `${key}=${value === 'null' ? '' : value}`).join(' ')
}

export async function compactUntil(fixture: BackupFixture, wanted: string): Promise<void> {
  for (let turn = 0; (await contents(fixture)) !== wanted; turn++) {
    assert.ok(turn < 50, `compaction leaves ${wanted}`)
    await write(fixture, 'filler=1')
    await fixture.sleep(500)
  }
}

/** What a restore of `orders` has, before any compaction. */
export async function restored(fixture: BackupFixture, options: RestoreOptions = {}): Promise<string> {
  const newName = `copy-${fixture.now}`
  await fixture.restore({ topics: ['orders'], newName, configs: { 'cleanup.policy': 'delete' }, ...options })
  const found = await contents(fixture, newName)
  await fixture.delete(newName)
  return found
}

export async function listFiles(disk: Disk, path: string): Promise<string[]> {
  if (!(await disk.stat(path)).isDirectory) return [path]
  const files: string[] = []
  for (const name of await disk.readdir(path)) files.push(...(await listFiles(disk, `${path}/${name}`)))
  return files
}

export const chunkFiles = (fixture: BackupFixture): Promise<string[]> =>
  listFiles(fixture.tool.world.disk, `${FOLDER}/topics`)

export const numbers = (fixture: BackupFixture): Promise<number[]> =>
  fixture.run(async ({ archive }) => (await archive.list()).finished.map(({ number }) => number))

export const newestManifest = (fixture: BackupFixture) =>
  fixture.run(async ({ archive }) => archive.readManifest((await archive.list()).finished.at(-1)!))

/** Suspends the command at its first progress in `step`, as SIGSTOP does, and lets it go on after `meanwhile`. */
export async function paused<T>(
  fixture: BackupFixture,
  command: () => Promise<T>,
  { step = 'Copying', meanwhile }: { step?: string; meanwhile: () => Promise<unknown> }
): Promise<T> {
  const reached = Promise.withResolvers<void>()
  fixture.onProgress = (name) => {
    if (name !== step) return
    fixture.onProgress = () => {}
    fixture.tool.suspend()
    reached.resolve()
  }

  const running = command()
  await Promise.race([reached.promise, running.then(() => assert.fail(`the command has no step ${step}`))])
  await meanwhile()
  fixture.tool.resume()
  return await running
}

export async function interrupt(fixture: BackupFixture, step: string, command: () => Promise<unknown>): Promise<void> {
  fixture.onProgress = (name) => assert.notEqual(name, step, 'interrupted')
  await assert.rejects(command, /interrupted/)
  fixture.onProgress = () => {}
}
