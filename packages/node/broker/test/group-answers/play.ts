// Plays the scripts against a broker of any kind, each with a group and topics of its own.
import assert from 'node:assert/strict'
import {
  decodeRecords,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  iterateBatches
} from '@odradek/protocol'
import { RawClient } from '../support/raw-client.ts'
import { fetchOne } from '../support/test-broker.ts'
import { laterOverrides, overrides, restartScripts, scripts } from './scripts.ts'
import { GroupSession } from './session.ts'

export const RECORDED = new URL('../fixtures/group-answers.apache.json', import.meta.url)
const OFFSETS = '__consumer_offsets'
const TOPIC_RESOURCE = 2

/** Each start uses the same log directory. */
type Start = (overrides: Record<string, string>) => Promise<AsyncDisposable & { readonly port: number }>

const connect = (port: number) => RawClient.connect(port, { answerTimeoutMs: 60_000 })

/** The transcripts by the names of their scripts. */
export async function playAll(start: Start, isWanted = (_name: string) => true): Promise<Record<string, string[]>> {
  const groups = new Map<string, GroupSession>()
  const firstParts = Object.entries(restartScripts).map(([name, [before]]) => [name, before] as const)
  {
    await using broker = await start(overrides)
    for (const [name, script] of [...Object.entries(scripts), ...firstParts]) {
      if (!isWanted(name)) continue
      const group = await openGroup(broker.port, `g${groups.size}`)
      groups.set(name, group)
      await script(group)
    }
    await compact(await openGroup(broker.port, 'filler'))
  }
  await using broker = await start(laterOverrides)
  for (const [name, group] of groups) {
    if (!(name in restartScripts)) continue
    group.transcript.push('restart')
    group.client = await connect(broker.port)
    group.shareEpochs.clear()
    await group.open()
    await restartScripts[name][1](group)
  }
  return Object.fromEntries(Array.from(groups, ([name, { transcript }]) => [name, transcript]))
}

/** The connection ends with the broker. */
export async function openGroup(port: number, groupId: string): Promise<GroupSession> {
  const group = new GroupSession(await connect(port), groupId)
  await group.open()
  await group.topic('a', 4)
  await group.topic('b', 1)
  return group
}

/** Commits one offset again and again, until the cleaner has removed the first of these commits. */
async function compact(group: GroupSession): Promise<void> {
  const { client } = group
  const configs = [
    { name: 'segment.ms', value: '100' },
    { name: 'min.cleanable.dirty.ratio', value: '0' }
  ]
  const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: OFFSETS, configs }]
  await client.call(IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, 1, { resources })
  const { highWatermark } = await fetchOne(client, OFFSETS, 0)
  await group.commit('', { a: [0] }, { epoch: -1, metadata: 'gone' })
  await group.until(/compacted/, async () => {
    await group.commit('', { a: [0] }, { epoch: -1 })
    const { records } = await fetchOne(client, OFFSETS, highWatermark)
    const kept = iterateBatches(records ?? Buffer.alloc(0)).flatMap((batch) => decodeRecords(batch))
    return kept.some(({ value }) => value?.includes('gone')) ? 'dirty' : 'compacted'
  })
  assert.deepEqual(group.transcript, ['commit  at -1: ok NONE'])
}
