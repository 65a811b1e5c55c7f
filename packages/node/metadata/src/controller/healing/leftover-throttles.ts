// Removes replication throttles that a killed command has left behind. Such a command saves each broker's previous
// rates in a setting, so other tools' throttles are left alone as long as no broker has that setting.
import { CommandSetting } from '@odradek/protocol'
import { info } from '../../events/cluster-event.ts'
import { noteRecord } from '../../events/notes.ts'
import { CONFIG_RESOURCE_BROKER, CONFIG_RESOURCE_TOPIC, type MetadataImage } from '../../image/metadata-image.ts'
import type { MetadataRecord } from '../../records.ts'
import { configRecord } from '../configs.ts'

export const THROTTLE_CHECK_MS = 30_000
const SIDES = ['leader', 'follower']

export class LeftoverThrottles {
  #lastFound = ''

  /**
   * A running command sets its throttle just before it starts its moves, so a throttle is removed only if it is unused
   * at two consecutive checks.
   */
  check(image: MetadataImage): MetadataRecord[] {
    const { records, lists } = findUnused(image)
    const found = records.length === 0 ? '' : JSON.stringify([records, lists])
    const isLeft = found !== '' && found === this.#lastFound
    this.#lastFound = isLeft ? '' : found
    const note = info('throttle-removed', 'The throttle of a command is removed, because its moves have ended')
    return isLeft ? [noteRecord(note), ...records] : []
  }
}

function findUnused(image: MetadataImage): { records: MetadataRecord[]; lists: string[] } {
  const records: MetadataRecord[] = []
  const lists: string[] = []
  for (const broker of image.configsOfType(CONFIG_RESOURCE_BROKER)) {
    const rates = broker.values.get(CommandSetting.EARLIER_RATES)?.split(',')
    if (rates === undefined) continue
    for (const [index, side] of SIDES.entries()) {
      const rate = /^\d{1,18}$/.test(rates[index]) ? rates[index] : null
      records.push(configRecord(broker, { name: `${side}.replication.throttled.rate`, value: rate }))
    }
    records.push(configRecord(broker, { name: CommandSetting.EARLIER_RATES, value: null }))
  }
  if (records.length === 0) return { records, lists }
  for (const topic of image.configsOfType(CONFIG_RESOURCE_TOPIC)) {
    for (const name of SIDES.map((side) => `${side}.replication.throttled.replicas`)) {
      const list = topic.values.get(name)
      if (!list) continue
      if (image.reassigningTopics.has(image.topicIds.get(topic.name) ?? '')) return { records: [], lists: [] }
      lists.push(list)
      if (list.trim() !== '*') records.push(configRecord(topic, { name, value: null }))
    }
  }
  return { records, lists }
}
