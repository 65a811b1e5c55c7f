// Asks a broker for its version and for the protocol extensions that it supports (protocol/src/extensions.ts). Only a
// response is evidence: a timeout or a rejection is an error, and is never mistaken for Apache Kafka.
import type { Admin, ResourceConfig } from '@odradek/client'
import {
  ClusterMetric,
  CommandSetting,
  type Extension,
  type ExtensionsReport,
  METRIC_ENTRY_PREFIX
} from '@odradek/protocol'

export interface BrokerExtensions {
  /** Odradek's version, such as `0.5.0`; or `before 0.5.0`, or `Apache Kafka`. */
  readonly version: string
  has(extension: Extension): boolean
}

const REPORT_ENTRY = METRIC_ENTRY_PREFIX + ClusterMetric.EXTENSIONS
/** Identifies releases before 0.5.0, which return this entry but not REPORT_ENTRY. Apache Kafka returns neither. */
const LEGACY_PROBE_ENTRY = METRIC_ENTRY_PREFIX + ClusterMetric.DAMAGE

/** The entry names that `parseExtensions` needs in a broker's DescribeConfigs response. */
export const EXTENSION_ENTRIES = [REPORT_ENTRY, LEGACY_PROBE_ENTRY]

/** The extensions of releases before 0.5.0. This list never changes. */
const LEGACY_EXTENSIONS: readonly Extension[] = [
  'tag:LOG_ENDS',
  'tag:USED_DIRECTORIES',
  'tag:CONTROLLER_NOTE',
  'tag:BROKER_PROCESS',
  'tag:LOAD_REPORT',
  'tag:DISK_DECISIONS',
  'value:RESTORE_ACKS',
  'value:RESTORE_PROBE_PARTITION',
  'value:RESTORE_PRODUCER_ID',
  'value:RESTORE_MARK',
  'value:UNCOMMITTED_TOO',
  'value:HELD_RECORDS',
  'value:DELIVERED_RECORDS',
  'value:WAITING_LIST',
  CommandSetting.SCRUB,
  CommandSetting.GIVE_UP,
  CommandSetting.EARLIER_RATES,
  CommandSetting.DEFAULT_FACTOR,
  'metric:overview',
  'metric:topics',
  'metric:tiered',
  'metric:store',
  'metric:damage',
  'metric:busiest',
  'metric:records',
  'metric:lag',
  'metric:latency',
  'metric:bytesIn',
  'metric:bytesOut'
]

/** Needs DescribeConfigs on the cluster. */
export async function readExtensions(
  admin: Pick<Admin, 'describeConfigs'>,
  brokerId: number,
  options: { readonly timeoutMs?: number } = {}
): Promise<BrokerExtensions> {
  const resources = [{ type: 'BROKER' as const, name: String(brokerId) }]
  const [described] = (await admin.describeConfigs(resources, { ...options, names: EXTENSION_ENTRIES })).values()
  return parseExtensions(described)
}

export function parseExtensions({ entries }: Pick<ResourceConfig, 'entries'>): BrokerExtensions {
  const { version, extensions } = findReport(entries)
  return { version, has: (extension) => extensions.includes(extension) }
}

function findReport(entries: ResourceConfig['entries']): ExtensionsReport {
  const text = entries.get(REPORT_ENTRY)?.value
  if (typeof text === 'string') return JSON.parse(text)
  if (entries.has(LEGACY_PROBE_ENTRY)) return { version: 'before 0.5.0', extensions: LEGACY_EXTENSIONS }
  return { version: 'Apache Kafka', extensions: [] }
}
