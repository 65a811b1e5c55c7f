// The table of the requests that nodes serve, for kafka-broker-api-versions and kafka-cluster.
import type { Admin, Node, SupportedApiVersions } from '@odradek/client'
import { messageOf, type ToolIo } from './tool.ts'

export async function printApiVersions(admin: Admin, nodes: readonly Node[], io: ToolIo): Promise<void> {
  const { values, errors } = await admin.describeApiVersions(nodes.map(({ id }) => id)).outcomes()
  for (const node of nodes) {
    const { host, port, id, rack } = node
    const error = errors.get(String(id))
    const versions = values.get(String(id)) ?? []
    const text = error === undefined ? await versionsText(versions) : `ERROR: ${messageOf(error)}`
    io.out(`${host}:${port} (id: ${id} rack: ${rack} isFenced: false) -> ${text}\n`)
  }
}

async function versionsText(versions: readonly SupportedApiVersions[]): Promise<string> {
  const { apiKeys } = await import('@odradek/protocol')
  const texts = new Map<number, string>()
  for (const [key, { name, listeners }] of apiKeys) {
    if (listeners.includes('broker')) texts.set(key, `${name}(${key}): UNSUPPORTED`)
  }
  for (const { apiKey, minVersion, maxVersion } of versions) {
    const known = apiKeys.get(apiKey)
    const range = minVersion === maxVersion ? minVersion : `${minVersion} to ${maxVersion}`
    const usable = known === undefined ? '' : ` [${usability(known, { minVersion, maxVersion })}]`
    texts.set(apiKey, `${known?.name ?? 'UNKNOWN'}(${apiKey}): ${range}${usable}`)
  }
  const sorted = [...texts].sort(([a], [b]) => a - b).map(([, text]) => text)
  return `(\n\t${sorted.join(',\n\t')}\n)`
}

function usability(ours: { min: number; max: number }, theirs: { minVersion: number; maxVersion: number }): string {
  if (ours.max < theirs.minVersion) return 'unusable: node too new'
  if (theirs.maxVersion < ours.min) return 'unusable: node too old'
  return `usable: ${Math.min(ours.max, theirs.maxVersion)}`
}
