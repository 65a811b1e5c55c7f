// Raises the minimum ISR of the topics that have grown to three replicas, and lowers it for those that have shrunk.
import { CONFIG_RESOURCE_TOPIC } from '../../image/metadata-image.ts'
import type { MetadataRecord } from '../../records.ts'
import { changedConfigRecords } from '../configs.ts'
import type { ControllerState } from '../controller-state.ts'
import { growthRecord, planMinIsr } from '../growth.ts'

const RECORDS_MAX = 1000

export function adjustMinIsrs(state: ControllerState): MetadataRecord[] {
  const records: MetadataRecord[] = []
  for (const topic of state.image.topics()) {
    const plan = planMinIsr(state, topic)
    if (plan === undefined) continue

    const resource = { type: CONFIG_RESOURCE_TOPIC, name: topic.name }
    const settings = changedConfigRecords(state, resource, plan.settings, { isNewResource: false })
    if ('errorCode' in settings) continue

    // The last record replaces the one with which any other change of the minimum ISR makes it explicit.
    records.push(...settings, growthRecord(topic.name, plan.growth))
    if (records.length >= RECORDS_MAX) break
  }
  return records
}
