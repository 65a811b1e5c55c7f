// Rolls back the data directory of a single node.
import { posix } from 'node:path'
import type { Disk } from '@odradek/world'
import type { BackupFixture } from './backup-fixture.ts'
import { listFiles } from './backup-steps.ts'

/** The node is its own controller, so its leader epochs go back with its files. */
export const ONE_NODE = { isCombined: true }

async function whileStopped(fixture: BackupFixture, work: (disk: Disk) => Promise<void>): Promise<void> {
  const [broker] = fixture.cluster.brokers
  broker.node.kill()
  await work(broker.node.restart().disk)
  await fixture.sleep(300)
  broker.boot()
  while (!broker.isUp) await fixture.sleep(100)
}

/** Copies the node's files. The result puts the copy back. */
export async function copyFiles(fixture: BackupFixture): Promise<() => Promise<void>> {
  const files = new Map<string, Buffer>()
  await whileStopped(fixture, async (disk) => {
    for (const path of await listFiles(disk, '/data')) files.set(path, await disk.readFile(path))
  })
  return () =>
    whileStopped(fixture, async (disk) => {
      await disk.removeTree('/data')
      for (const [path, bytes] of files) {
        await disk.mkdir(posix.dirname(path))
        await disk.writeFileAtomic(path, bytes)
      }
    })
}
