// Asks a broker for its version and for the protocol extensions that it supports (protocol/src/extensions.ts). Only a
// response is evidence: a timeout or a rejection is an error, and is never mistaken for Apache Kafka.
import type { Admin, ResourceConfig } from '@odradek/client'
import { ClusterMetric, type Extension, type ExtensionsReport, METRIC_ENTRY_PREFIX } from '@odradek/protocol'

export interface BrokerExtensions {
  /** Odradek's version, such as `0.11.0`, or `Apache Kafka`. */
  readonly version: string
  has(extension: Extension): boolean
}

/** The entry that `parseExtensions` needs in a broker's DescribeConfigs response. */
export const EXTENSIONS_ENTRY = METRIC_ENTRY_PREFIX + ClusterMetric.EXTENSIONS

/** Needs DescribeConfigs on the cluster. */
export async function readExtensions(
  admin: Pick<Admin, 'describeConfigs'>,
  brokerId: number,
  options: { readonly timeoutMs?: number } = {}
): Promise<BrokerExtensions> {
  const resources = [{ type: 'BROKER' as const, name: String(brokerId) }]
  const [described] = (await admin.describeConfigs(resources, { ...options, names: [EXTENSIONS_ENTRY] })).values()
  return parseExtensions(described)
}

export function parseExtensions({ entries }: Pick<ResourceConfig, 'entries'>): BrokerExtensions {
  const { version, extensions } = findReport(entries)
  return { version, has: (extension) => extensions.includes(extension) }
}

function findReport(entries: ResourceConfig['entries']): ExtensionsReport {
  const text = entries.get(EXTENSIONS_ENTRY)?.value
  if (typeof text === 'string') return JSON.parse(text)
  return { version: 'Apache Kafka', extensions: [] }
}
