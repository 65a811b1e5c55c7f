// Keeps the mark of a topic that is being restored: without it, half a topic would pass for a whole one. A broker
// checks this too before it forwards a request, because its controller may be one of Apache Kafka.

import type { AlterOp } from '@odradek/config'
import { isRestoreMark, RELEASED_SETTINGS } from '@odradek/protocol'
import { CONFIG_RESOURCE_TOPIC, type ConfigResource, type MetadataImage } from '../image/metadata-image.ts'
import { type ApiError, apiError } from './api-error.ts'

export interface Alteration {
  readonly ops: readonly AlterOp[]
  /** AlterConfigs, the old API, deletes the settings that it leaves out. */
  readonly deletesOthers: boolean
}

/** Undefined unless the alteration would remove a mark before the end of its restore. */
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
