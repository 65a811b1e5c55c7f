// The cluster returns to a copy of its files, so offsets and leader epochs that a backup has are given out again.
import type { SimServer } from '../../sim-cluster.ts'
import { isCompacted } from '../model.ts'
import type { Life, Step } from '../scenario.ts'
import { backUpWith, makeBackup } from './backups.ts'
import { CLEANING_MS, send, writeRecords } from './records.ts'
import { restoresMoment } from './restores.ts'

/** A folder has no bytes. */
type Files = { path: string; bytes: Buffer | undefined }[]

function copyFiles({ node: { storage } }: SimServer): Files {
  return storage.list().map((path) => ({ path, bytes: path.endsWith('/') ? undefined : storage.peek(path) }))
}

async function putBack({ node, properties }: SimServer, files: Files): Promise<void> {
  const { disk } = node.world
  await disk.removeTree(properties['log.dirs'])

  for (const { path, bytes } of files) {
    if (bytes === undefined) await disk.mkdir(path.slice(0, -1))
    else await disk.writeFileAtomic(path, bytes, { sync: false })
  }
}

/** Copies the files of all nodes. The result puts them back, and the model with them. */
async function copyCluster(life: Life): Promise<() => Promise<void>> {
  const { state } = life.moment()
  const copies = new Map<SimServer, Files>()
  await life.disconnect()
  await life.nodes.restartAll((server) => {
    copies.set(server, copyFiles(server))
  })

  return async () => {
    await life.disconnect()
    await life.nodes.restartAll((server) => putBack(server, copies.get(server)!))
    life.state = state
  }
}

const rollBack: Step = {
  name: 'return to a copy of the files',
  weight: 1,
  async run(life) {
    // The copy would lack the remote store.
    if (life.nodes.store !== undefined) return 'skipped'

    const goBack = await copyCluster(life)
    await writeRecords.run(life)
    await makeBackup.run(life)

    await goBack()
    return await writeRecords.run(life)
  }
}

async function write(life: Life, topic: string, key: string): Promise<void> {
  life.jump(1000)
  await send(life, [{ topic, partition: 0, key, value: String(life.random.uint32()) }])
  life.jump(1000)
}

/** Has the last record of partition 0 compacted away, or deleted with all before it. */
async function removeLastRecord(life: Life, name: string): Promise<void> {
  const topic = life.state.topics.get(name)!
  const { key, offset } = topic.partitions[0].at(-1)!

  if (isCompacted(topic)) {
    await write(life, name, key)
    await write(life, name, 'filler')
    await life.sleep(CLEANING_MS)
  } else {
    await life.admin.deleteRecords([{ topic: name, partition: 0, beforeOffset: offset + 1 }])
    topic.partitions[0] = []
  }
}

/** The records of two backups look the same with and without a return between them. */
const loseEvidence: Step = {
  name: 'lose the records that connect two backups',
  weight: 1,
  async run(life) {
    const name = life.pickTopic()?.name
    if (name === undefined || life.nodes.store !== undefined) return 'skipped'

    const goBack = life.random.chance(0.5) ? await copyCluster(life) : undefined
    life.note({ name, returns: goBack !== undefined })
    await write(life, name, 'tea')
    await backUpWith(life, {})
    if (goBack !== undefined) {
      life.backups[life.backups.length - 1].hasLostRecords = true
      await goBack()
      await write(life, name, 'tea')
    }

    life.jump(1000)
    const before = life.moment()
    await removeLastRecord(life, name)
    life.jump(500)
    const after = life.moment()
    life.jump(500)
    await backUpWith(life, { isFull: life.random.chance(0.3) })

    // A time after a deletion may be refused, and must not get the deleted records.
    await restoresMoment(life, name, { moment: after })
    const isRestored = await restoresMoment(life, name, { moment: before, includesDeleted: true })
    if (goBack !== undefined) await backUpWith(life, { keep: { count: 1 } })
    return isRestored || goBack !== undefined ? 'done' : 'refused'
  }
}

export const fileSteps = [rollBack, loseEvidence]
