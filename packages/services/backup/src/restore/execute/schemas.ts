// Appends the planned schemas to _schemas. Running registries follow that topic, so they need no restart.
import { OdradekError, SCHEMAS_TOPIC, TRANSACTION_STATE_TOPIC, type Uuid } from '@odradek/base'
import { encodeBatch } from '@odradek/protocol'
import type { Job } from '../../job.ts'
import { appendBatches } from '../../leaders.ts'
import type { Actions } from '../plan/plan.ts'
import { isDenied } from '../read/cluster.ts'
import { readLiveRegistry } from '../read/registry.ts'

const ALL_REPLICAS = -1

export async function addSchemas(job: Job, { records, endOffset }: Actions['schemas'], topicId: Uuid): Promise<void> {
  const append = async ({ key, value }: (typeof records)[number]): Promise<void> => {
    const timestamp = Math.floor(job.cluster.world.clock.now())
    const batch = encodeBatch({ records: [{ key: JSON.stringify(key), value: JSON.stringify(value) }], timestamp })
    await appendBatches(job.cluster, { topic: SCHEMAS_TOPIC, partition: 0, topicId }, batch, ALL_REPLICAS)
  }

  // The first record reserves the saved ids. The fence then aborts any registration that was decided without it, so
  // after the check no registry can assign one of those ids.
  await append(records[0])
  await fenceRegistries(job)
  if (((await readLiveRegistry(job))?.endOffset ?? Infinity) > endOffset) {
    throw new OdradekError(
      'BACKUP_REFUSED',
      'The schema registry changed during the restore. Run the same command again.'
    )
  }
  for (const record of records.slice(1)) await append(record)
}

/** A fenced registry reads the topic to its end, and re-evaluates its pending registration. */
async function fenceRegistries({ admin }: Job): Promise<void> {
  if (!(await admin.listTopics({ listInternal: true })).has(TRANSACTION_STATE_TOPIC)) return

  const { errors } = await admin.fenceProducers([`schema-registry-${SCHEMAS_TOPIC}`]).outcomes()
  for (const error of errors.values()) {
    if (!isDenied(error)) throw error
  }
}
