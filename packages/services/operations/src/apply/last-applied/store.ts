// Stores last applied declarations in a compacted topic, as gzipped JSON. An additive run may overlap a full run of the
// same files and finish later. So it has its own key, and the higher generation is the valid one.

import { gunzipSync, gzipSync } from 'node:zlib'
import { LAST_APPLIED_TOPIC } from '@odradek/base'
import { ACCEPT_EXISTING } from '@odradek/client/internal'
import type { Clients } from '../../cluster/clients.ts'
import { lookUpTopics } from '../../cluster/whole-lists.ts'
import { readAll } from '../../records/read.ts'
import { Refusal } from '../../refusal.ts'
import type { Entries } from './changes.ts'

export type StoreClients = Pick<Clients, 'admin' | 'openConsumer' | 'producer'>

export interface LastApplied {
  readonly generation: number
  readonly entries: Entries
}

const topic = LAST_APPLIED_TOPIC
const JSON_BYTES_MAX = 64 * 2 ** 20

export async function readLastApplied(
  clients: StoreClients,
  name: string,
  signal: AbortSignal
): Promise<LastApplied | undefined> {
  const { existing, forbidden } = await lookUpTopics(clients.admin, [topic])
  if (existing.length + forbidden.length === 0) return undefined

  let latest: LastApplied | undefined
  for await (const { key, value } of readAll(clients, { topic, partition: 0, from: 'oldest' }, signal)) {
    if (value === null || ![`full ${name}`, `additive ${name}`].includes(String(key))) continue

    const stored = decode(value)
    if (stored.generation >= (latest?.generation ?? 0)) latest = stored
  }
  return latest
}

function decode(value: Uint8Array): LastApplied {
  try {
    return JSON.parse(gunzipSync(value, { maxOutputLength: JSON_BYTES_MAX }).toString())
  } catch {
    throw new Refusal('CONFLICT', `The topic ${topic} has an invalid record. Delete the topic, and apply again.`)
  }
}

export async function writeLastApplied(
  { admin, producer }: StoreClients,
  { name, isAdditive }: { readonly name: string; readonly isAdditive: boolean },
  stored: LastApplied
): Promise<void> {
  const configs = { 'cleanup.policy': 'compact' }
  await admin.createTopics([{ name: topic, numPartitions: 1, configs }], ACCEPT_EXISTING)

  const key = `${isAdditive ? 'additive' : 'full'} ${name}`
  await producer.sendBatch(topic, [{ partition: 0, key, value: gzipSync(JSON.stringify(stored)) }])
}
