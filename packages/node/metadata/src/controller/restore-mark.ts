// Protects the `retention.ms` sentinel of a topic that is being restored. Without the sentinel, a partially restored
// topic would look complete. A broker also checks this before it forwards a request, because its controller may be
// Apache Kafka's.

import type { AlterOp } from '@odradek/config'
import { isRestoreMark, RELEASED_SETTINGS } from '@odradek/protocol'
import { CONFIG_RESOURCE_TOPIC, type ConfigResource, type MetadataImage } from '../image/metadata-image.ts'
import { type ApiError, apiError } from './api-error.ts'

export interface Alteration {
  readonly ops: readonly AlterOp[]
  /** AlterConfigs, the old API, deletes the settings that it leaves out. */
  readonly deletesOthers: boolean
}

/** Returns an error if the alteration would remove the sentinel before the restore has finished. */
export function findRemovedMark(
  image: MetadataImage,
  { type, name }: ConfigResource,
  { ops, deletesOthers }: Alteration
): ApiError | undefined {
  const mark = image.configs(type, name).get('retention.ms')
  if (type !== CONFIG_RESOURCE_TOPIC || !isRestoreMark(Number(mark))) return undefined

  const change = ops.findLast((op) => op.name === 'retention.ms')
  const keepsMark = change === undefined ? !deletesOthers : change.op === 'SET' && change.value === mark
  const endsRestore = !deletesOthers && RELEASED_SETTINGS.every((setting, index) => ops[index]?.name === setting)
  if (keepsMark || endsRestore) return undefined

  const advice = 'Finish the restore, where --config sets retention.ms, or delete the topic.'
  return apiError('INVALID_CONFIG', `${name} is being restored, and keeps all records until then. ${advice}`)
}
