// Removes the queue pauses that have ended. A leader treats a topic with any queue setting as limited, and a controller
// of Apache Kafka would refuse other changes to that topic, even if only a worker has ever paused the queue.
import { PAUSE_SETTINGS, parseGroupTexts, parsePause, QueueSetting } from '@odradek/protocol'
import { CONFIG_RESOURCE_TOPIC } from '../../image/metadata-image.ts'
import type { MetadataRecord } from '../../records.ts'
import { configRecord } from '../configs.ts'
import type { ControllerState } from '../controller-state.ts'
import { formatActiveGroups } from '../queue-settings.ts'

const REMOVED_MAX = 1000

export function removeEndedPauses({ image, wallClockMs }: ControllerState): MetadataRecord[] {
  const records: MetadataRecord[] = []
  for (const topic of image.configsOfType(CONFIG_RESOURCE_TOPIC)) {
    for (const name of PAUSE_SETTINGS) {
      const text = topic.values.get(name)
      const pause = text === undefined ? undefined : parsePause(text)
      if (pause !== undefined && pause.untilMs <= wallClockMs) records.push(configRecord(topic, { name, value: null }))
    }

    const stored = topic.values.get(QueueSetting.GROUPS)
    const groups = stored === undefined ? undefined : parseGroupTexts(stored)
    const value = groups === undefined ? stored : formatActiveGroups(groups, wallClockMs)
    if (value !== stored) records.push(configRecord(topic, { name: QueueSetting.GROUPS, value: value ?? null }))
  }
  return records.slice(0, REMOVED_MAX)
}
