// The cluster returns to a copy of its files, so offsets and leader epochs that a backup has are given out again.
import type { SimServer } from '../../sim-cluster.ts'
import { isCompacted } from '../model.ts'
import type { Scenario, Step } from '../scenario.ts'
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
async function copyCluster(scenario: Scenario): Promise<() => Promise<void>> {
  const { state } = scenario.moment()
  const copies = new Map<SimServer, Files>()
  await scenario.disconnect()
  await scenario.nodes.restartAll((server) => {
    copies.set(server, copyFiles(server))
  })

  return async () => {
    await scenario.disconnect()
    await scenario.nodes.restartAll((server) => putBack(server, copies.get(server)!))
    scenario.state = state
  }
}

const rollBack: Step = {
  name: 'return to a copy of the files',
  weight: 1,
  async run(scenario) {
    // The copy would lack the remote store.
    if (scenario.nodes.store !== undefined) return 'skipped'

    const goBack = await copyCluster(scenario)
    await writeRecords.run(scenario)
    await makeBackup.run(scenario)

    await goBack()
    return await writeRecords.run(scenario)
  }
}

async function write(scenario: Scenario, topic: string, key: string): Promise<void> {
  scenario.jump(1000)
  await send(scenario, [{ topic, partition: 0, key, value: String(scenario.random.uint32()) }])
  scenario.jump(1000)
}

/** Has the last record of partition 0 compacted away, or deleted with all before it. */
async function removeLastRecord(scenario: Scenario, name: string): Promise<void> {
  const topic = scenario.state.topics.get(name)!
  const { key, offset } = topic.partitions[0].at(-1)!

  if (isCompacted(topic)) {
    await write(scenario, name, key)
    await write(scenario, name, 'filler')
    await scenario.sleep(CLEANING_MS)
  } else {
    await scenario.admin.deleteRecords([{ topic: name, partition: 0, beforeOffset: offset + 1 }])
    topic.partitions[0] = []
  }
}

/** The records of two backups look the same with and without a return between them. */
const loseEvidence: Step = {
  name: 'lose the records that connect two backups',
  weight: 1,
  async run(scenario) {
    const name = scenario.pickTopic()?.name
    if (name === undefined || scenario.nodes.store !== undefined) return 'skipped'

    const goBack = scenario.random.chance(0.5) ? await copyCluster(scenario) : undefined
    scenario.note({ name, returns: goBack !== undefined })
    await write(scenario, name, 'tea')
    await backUpWith(scenario, {})
    if (goBack !== undefined) {
      scenario.backups[scenario.backups.length - 1].hasLostRecords = true
      await goBack()
      await write(scenario, name, 'tea')
    }

    scenario.jump(1000)
    const before = scenario.moment()
    await removeLastRecord(scenario, name)
    scenario.jump(500)
    const after = scenario.moment()
    scenario.jump(500)
    await backUpWith(scenario, { isFull: scenario.random.chance(0.3) })

    // A time after a deletion may be refused, and must not get the deleted records.
    await restoresMoment(scenario, name, { moment: after })
    const isRestored = await restoresMoment(scenario, name, { moment: before, includesDeleted: true })
    if (goBack !== undefined) await backUpWith(scenario, { keep: { count: 1 } })
    return isRestored || goBack !== undefined ? 'done' : 'refused'
  }
}

export const fileSteps = [rollBack, loseEvidence]
