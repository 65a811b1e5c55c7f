// Lets a new cluster start with `controller.quorum.voters`, and makes its quorum dynamic as soon as all voters are
// running.
//
// All nodes of a Helm chart or compose file format an empty disk with the same command. With `--standalone`, a wiped
// first node would cause a split brain, and with `--initial-controllers`, a wiped disk would be mistaken for the old
// one. The setting is stored in the cluster's bootstrap records, so the same configuration leaves an existing cluster
// unchanged.
import type { BrokerConfig } from '@odradek/config'
import { UpdateFeaturesRequest } from '@odradek/protocol'
import { KRAFT_VERSION_FEATURE } from '../features.ts'
import { CONFIG_RESOURCE_BROKER } from '../image/metadata-image.ts'
import type { MetadataRecord } from '../records.ts'
import { configRecord } from './configs.ts'
import type { ControllerOutcome, ControllerState } from './controller-state.ts'
import { updateFeatures } from './feature-control.ts'

const name = 'odradek.quorum.dynamic.enable'
const CLUSTER = { type: CONFIG_RESOURCE_BROKER, name: '' }

export const dynamicQuorumRecords = (config: BrokerConfig): MetadataRecord[] =>
  config.get(name) ? [configRecord(CLUSTER, { name, value: 'true' })] : []

export function makeQuorumDynamic(state: ControllerState): ControllerOutcome<unknown> {
  if (state.image.configs(CLUSTER.type, CLUSTER.name).get(name) !== 'true') return { records: [], response: undefined }
  if (state.kraftVersion > 0) return { records: [configRecord(CLUSTER, { name, value: null })], response: undefined }
  const featureUpdates = [{ feature: KRAFT_VERSION_FEATURE, maxVersionLevel: 1 }]
  return updateFeatures(state, UpdateFeaturesRequest.create({ featureUpdates }))
}
