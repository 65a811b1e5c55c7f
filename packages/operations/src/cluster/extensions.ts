// Asks a broker what it is, and which of Odradek's additions to the protocol it knows (protocol/src/extensions.ts).
// Only a response counts: a broker that is slow, down or refuses is an error, and is never mistaken for Apache Kafka.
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
/** The release that does not know the question describes this entry, and Apache Kafka never does. */
const MARK_ENTRY = METRIC_ENTRY_PREFIX + ClusterMetric.DAMAGE

/** The names to add to a DescribeConfigs of a broker, for `parseExtensions`. */
export const EXTENSION_ENTRIES = [REPORT_ENTRY, MARK_ENTRY]

/** What that release knows. The list never changes. */
const BEFORE_REPORTS: readonly Extension[] = [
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

/** It needs DescribeConfigs on the cluster. */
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
  if (entries.has(MARK_ENTRY)) return { version: 'before 0.5.0', extensions: BEFORE_REPORTS }
  return { version: 'Apache Kafka', extensions: [] }
}
