// Reads the schemas of both clusters from the registry's topic, which has Confluent's format. No registry has to run.

import { hash } from 'node:crypto'
import { tryParseJson } from '@odradek/base'
import type { Clusters, ClusterView } from './clusters.ts'
import type { SchemaEvidence, SchemaVersion } from './evidence.ts'

export async function readSchemas({ source, target }: Clusters, topic: string): Promise<SchemaEvidence> {
  const originals = await readVersions(source, topic)
  const copies = originals.size === 0 ? originals : await readVersions(target, topic)

  // A registry may still serve a version that a copied record has overwritten, so the target's earlier values count
  // too, unless they came from the source.
  const served = [...copies].flatMap(([key, values]) => {
    const isFromSource = ({ id, digest }: SchemaVersion) =>
      originals.get(key)?.some((own) => own.id === id && own.digest === digest)
    return values.filter((value) => value === values.at(-1) || !isFromSource(value))
  })
  return { topic, source: [...originals.values()].flatMap((values) => values.slice(-1)), target: served }
}

const parseObject = (bytes: Buffer | null): Record<string, unknown> => Object(tryParseJson(String(bytes)))

/** Returns each version's values since its last tombstone. A soft-deleted version stays, because its id still resolves. */
async function readVersions(
  { topicIds, committed }: ClusterView,
  topic: string
): Promise<Map<string, SchemaVersion[]>> {
  const versions = new Map<string, SchemaVersion[]>()
  if (!topicIds.has(topic)) return versions

  for await (const { rawKey, rawValue } of committed.readTopic(topic)) {
    const { keytype, subject, version } = parseObject(rawKey)
    if (keytype !== 'SCHEMA') continue
    const key = `${version} ${subject}`
    if (rawValue === null) versions.delete(key)

    const { id, schema, schemaType, references } = parseObject(rawValue)
    if (typeof id !== 'number') continue
    const digest = hash('sha256', JSON.stringify([schema, schemaType ?? 'AVRO', references ?? []]))
    versions.getOrInsert(key, []).push({ subject: String(subject), version: Number(version), id, digest })
  }
  return versions
}
