// What the reader needs to recover, from the properties of the table itself.

import type { LossNote, TableStore } from '@odradek/connect'
import { readGenerations } from '../generations/state.ts'
import { TableOffsets } from '../offsets.ts'
import { loadTable, type SinkEnvironment } from '../sink-environment.ts'

const LOSS_PROPERTY = 'odradek.last-loss'

export function createTableStore(environment: SinkEnvironment, name: string): Omit<TableStore, 'replacesRows'> {
  const { settings } = environment
  const load = () => loadTable(environment, name)
  return {
    async readOffsets({ topicId, partitions }) {
      const table = await load()
      const stored = table && new TableOffsets(table, settings)
      return partitions.map((partition) => stored?.next({ ...partition, topicId }) ?? 0)
    },
    async readGeneration(topic, { newest, partitions }) {
      const table = await load()
      if (table === undefined) return { visible: undefined, canSwap: newest >= 0 }

      const state = readGenerations(table.metadata, settings.forTable(name).branch)
      const isShared = new TableOffsets(table, settings)
        .listTopics()
        .keys()
        .some((each) => each !== topic)
      const hasGenerations = state.topic !== undefined || partitions.some(({ first }) => first === 'opening')
      return { visible: state.visible, canSwap: hasGenerations && !isShared }
    },
    async readNote({ topicId }) {
      const text = (await load())?.metadata.properties[LOSS_PROPERTY]
      // The notes of 0.12 and earlier have no topic id.
      const note: (LossNote & { topicId?: string }) | undefined = text === undefined ? undefined : JSON.parse(text)
      return (note?.topicId ?? topicId) === topicId ? note : undefined
    },
    async writeNote({ topicId }, note) {
      const updates = { [LOSS_PROPERTY]: JSON.stringify({ ...note, topicId }) }
      await (await load())?.update(() => [{ action: 'set-properties', updates }])
    }
  }
}
