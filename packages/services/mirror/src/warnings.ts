// Finds the settings of a properties file that have no effect. Settings that name a custom Java class are rejected by
// checkPair instead.

import { closest, isQuoted, QUOTES_HINT } from '@odradek/base'
import { adminConfigDefinitions, consumerConfigDefinitions, producerConfigDefinitions } from '@odradek/config'
import { list, type Settings } from '@odradek/connect'
import type { Route } from './maker.ts'
import { mirrorSettings, SELECTIONS, topicSettings } from './settings.ts'

const CLIENTS = {
  admin: adminConfigDefinitions,
  consumer: consumerConfigDefinitions,
  producer: producerConfigDefinitions
}
const KNOWN = new Set<string>([
  ...mirrorSettings.names,
  ...topicSettings.names,
  ...['topic', 'group', 'config.property'].map((name) => `${name}.filter.class`),
  'clusters',
  'forwarding.admin.class',
  'name',
  'odradek.metrics.listener',
  'replication.policy.internal.topic.separator.enabled',
  'source.cluster.alias'
])
/**
 * The settings of Connect workers and connectors, including the REST API that Java's MirrorMaker processes use to reach
 * each other.
 */
const OF_CONNECT =
  /^((offset|config|status)\.storage|offset\.flush|config\.providers|tasks?|transforms|predicates|errors|exactly\.once|transaction|topic\.(creation|tracking)|scheduled\.rebalance|rebalance|worker|inter\.worker|connect|connector|plugin|offsets\.storage|dedicated\.mode|listeners|rest)(\.|$)/
const FIXED = /^(group\.id|(config|status)\.storage\.topic|metric\.(reporters|names\.formats))$/
const CONVERTER = /^(key|value|header)\.converter$/
const EXACTLY_ONCE = 'exactly.once.source.support'

/** `properties` is the whole file; without it only the flows are examined. */
export function listWarnings(routes: readonly Route[], properties: Settings = {}): string[] {
  const clusters = list(properties.clusters)
  const warnings = [
    ...routes.filter(({ isEnabled }) => isEnabled).flatMap(findFlowWarnings),
    ...Object.entries(properties).flatMap(([name, value]) => {
      if (isQuoted(value)) return [`${name}: ${QUOTES_HINT}`]
      const reason = findUnused(name, value, clusters)
      return reason === undefined ? [] : [`${name} has no effect: ${reason}`]
    })
  ]
  return [...new Set(warnings)]
}

/**
 * Finds settings that cannot be ignored without replicating different records than intended. They prevent a new flow
 * from starting.
 */
export function findFatalSettings(settings: Settings): string[] {
  return Object.entries(settings).flatMap(([fullName, value]) => {
    const name = fullName.replace(/^target\.cluster\.(?=\w+\.converter$)/, '')
    if (CONVERTER.test(name) && !value.trim().endsWith('ByteArrayConverter'))
      return [`${name} is not supported, because records are copied as bytes; remove it`]
    if (KNOWN.has(name) || FIXED.test(name) || name.endsWith('.blacklist')) return []
    const meant = closest(name.slice(0, 100), SELECTIONS)
    return meant === undefined || meant in settings ? [] : [`${name} is not a setting; did you mean ${meant}?`]
  })
}

/**
 * Finds the client and exactly-once settings that Odradek applies to a flow, but that Java's MirrorMaker ignores
 * because they lack a cluster's name. Each comes with the names that work in both.
 */
export function findUnportableSettings(
  properties: Settings,
  { source, target }: Pick<Route, 'source' | 'target'>
): { setting: string; replacements: string[] }[] {
  const flow = `${source}->${target}.`
  return Object.keys(properties).flatMap((setting) => {
    const isExactlyOnce = setting === EXACTLY_ONCE || setting === flow + EXACTLY_ONCE
    // Ignoring the default changes nothing.
    if (isExactlyOnce && properties[setting].trim().toLowerCase() === 'disabled') return []
    const name = isExactlyOnce ? EXACTLY_ONCE : setting
    const kind = /^(admin|consumer|producer)\./.exec(name)?.[1]
    if (!isExactlyOnce && (kind === undefined || KNOWN.has(name) || !isClientSetting(name))) return []
    // Java's connectors do read a flow's own consumer and admin settings.
    if (!isExactlyOnce && kind !== 'producer' && flow + name in properties) return []

    const clusters = kind === 'admin' ? [source, target] : [kind === 'consumer' ? source : target]
    const replacements = clusters.map((cluster) => `${cluster}.${name}`).filter((each) => !(each in properties))
    return replacements.length > 0 ? [{ setting, replacements }] : []
  })
}

function findFlowWarnings({ source, target, settings }: Route): string[] {
  const old = ['topics', 'groups', 'config.properties'].filter((name) => `${name}.blacklist` in settings)
  const needed = ['emit.checkpoints.enabled', 'emit.offset-syncs.enabled'].filter(
    (name) => settings[name]?.toLowerCase() === 'false'
  )
  const isSynced = settings['sync.group.offsets.enabled']?.toLowerCase() === 'true'
  return [
    ...old.map((name) => `${name}.blacklist has no effect since Kafka 4: call it ${name}.exclude`),
    ...(isSynced ? needed : []).map(
      (name) => `${source}->${target}: group offsets are not copied, because ${name} is false`
    )
  ]
}

function findUnused(fullName: string, value: string, clusters: readonly string[]): string | undefined {
  if (KNOWN.has(fullName) || fullName.endsWith('.blacklist')) return undefined
  const flows = clusters.flatMap((source) => clusters.map((target) => `${source}->${target}`))
  const flow = flows.find((prefix) => fullName.startsWith(`${prefix}.`))
  if (flow === undefined && fullName.includes('->')) return 'its flow has a cluster that is not in clusters'
  const cluster = flow === undefined ? clusters.find((prefix) => fullName.startsWith(`${prefix}.`)) : undefined
  const prefix = flow ?? cluster
  const name = prefix === undefined ? fullName : fullName.slice(prefix.length + 1)
  if (cluster !== undefined && /^(topics|groups)(\.exclude)?$/.test(name))
    return `it belongs to a flow, such as ${cluster}->TARGET.${name}`
  if (FIXED.test(name))
    return "the workers' group and topics have fixed names, and metrics are served only at odradek.metrics.listener"
  if (CONVERTER.test(name))
    return value.trim().endsWith('ByteArrayConverter') ? undefined : 'records are copied as bytes'
  if (KNOWN.has(name) || OF_CONNECT.test(name) || isClientSetting(name)) return undefined
  return 'MirrorMaker has no such setting'
}

function isClientSetting(setting: string): boolean {
  const [, kind, name] =
    /^(?:(?:source|target)\.(?:cluster\.)?)?(?:(admin|consumer|producer)\.(?:override\.)?)?(.*)$/s.exec(setting) ?? []
  if (kind !== undefined) return CLIENTS[kind as keyof typeof CLIENTS].has(name)
  return adminConfigDefinitions.has(name) || name === 'session.timeout.ms' || name === 'heartbeat.interval.ms'
}
