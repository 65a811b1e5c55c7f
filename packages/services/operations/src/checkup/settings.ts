// Checks for brokers that disagree about retention, compaction or durability. Whether a record is kept would then
// depend on which broker is the leader.
import type { ResourceConfig } from '@odradek/client'
import { BrokerConfig, brokerConfigSynonyms, LONG_MAX, safetySettings } from '@odradek/config'
import { readClusterMetric } from '../cluster/broker-metrics.ts'
import type { Clients } from '../cluster/clients.ts'
import { counted, createFinding, type Finding, listed } from './finding.ts'
import { type OnUnchecked, reportBrokerFailures } from './unchecked.ts'

export async function settingFindings(
  { admin }: Clients,
  brokers: readonly number[],
  onUnchecked: OnUnchecked
): Promise<Finding[]> {
  const metricOptions = reportBrokerFailures(onUnchecked)
  const resources = brokers.map((id) => ({ type: 'BROKER' as const, name: String(id) }))
  const names = safetySettings.flatMap(brokerConfigSynonyms)
  const [{ values, errors }, inherited] = await Promise.all([
    admin.describeConfigs(resources, { names, timeoutMs: metricOptions.timeoutMs }).outcomes(),
    readClusterMetric<{ obstacle?: string }>(admin, brokers, 'inherited', metricOptions)
  ])
  for (const id of brokers) {
    const error = errors.get(`BROKER:${id}`)
    if (error !== undefined) metricOptions.onFailure(id, error)
  }

  const differences = findDifferences([...values.values()])
  const waiting = [...inherited].flatMap(([id, status]) =>
    status?.obstacle ? [`broker ${id}: ${status.obstacle}`] : []
  )
  return [
    ...createFinding('settings-differ', 'warning', differences, () => ({
      what: `The brokers disagree about ${counted(differences.length, 'setting', 'settings')} for retention, compaction or durability, so records are treated differently on each broker`,
      advice:
        'Give all nodes the same value, and restart those that change. kafka-configs --describe --all --broker ID shows where a value comes from.'
    })),
    ...createFinding('settings-unknown', 'warning', waiting, () => ({
      what: `Retention and compaction are paused on ${counted(waiting.length, 'joined broker', 'joined brokers')} until the cluster's settings can be read, so disk usage grows`,
      advice:
        'Start the node that they wait for, or remove it with odradek node remove. Correct any incompatible setting.'
    }))
  ]
}

/** Compares parsed values instead of strings, so that 168 hours equal 604800000 ms. */
function findDifferences(described: readonly ResourceConfig[]): string[] {
  const brokers = described.map(({ name, entries }) => {
    const texts = entries.values().flatMap(({ name, value }) => (value === null ? [] : [[name, value] as const]))
    return { id: Number(name), config: new BrokerConfig(new Map(texts)) }
  })
  brokers.sort((a, b) => a.id - b.id)

  return safetySettings.flatMap((name) => {
    const byValue = Map.groupBy(brokers, ({ config }) => valueText(config.get(name)))
    const parts = Array.from(byValue, ([value, some]) => `${value} on broker ${listed(some.map(({ id }) => id))}`)
    return parts.length > 1 ? [`${name}: ${parts.join('; ')}`] : []
  })
}

function valueText(value: unknown): string {
  if (Array.isArray(value)) return value.toSorted().join() || 'none'
  return value === LONG_MAX || value === -1 ? 'unlimited' : String(value ?? 'unset')
}
