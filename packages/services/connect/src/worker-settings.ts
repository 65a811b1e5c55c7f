// Worker settings: the defaults of numeric and boolean settings, and the check for unknown names.

import { closest } from '@odradek/base'
import {
  adminConfigDefinitions,
  consumerConfigDefinitions,
  isProviderSetting,
  mayAskForProtection,
  producerConfigDefinitions
} from '@odradek/config'
import { defineSettings, setting } from '@odradek/config/define'
import { ConfigError, invalidValue, type Settings } from './settings.ts'

const workerSettings = defineSettings(
  {
    'offset.flush.interval.ms': setting.wholeNumber(60_000),
    'task.shutdown.graceful.timeout.ms': setting.wholeNumber(5000),
    'worker.sync.timeout.ms': setting.wholeNumber(3000),
    'session.timeout.ms': setting.wholeNumber(10_000),
    'rebalance.timeout.ms': setting.wholeNumber(60_000),
    'heartbeat.interval.ms': setting.wholeNumber(3000),
    'scheduled.rebalance.max.delay.ms': setting.wholeNumber(300_000),
    'inter.worker.key.ttl.ms': setting.wholeNumber(3_600_000),
    'odradek.task.memory.max.bytes': setting.wholeNumber(2 * 1024 ** 3),
    'odradek.task.stall.timeout.ms': setting.wholeNumber(300_000),
    'internal.topics.automatic.creation.enable': setting.boolean(true),
    'topic.creation.enable': setting.boolean(true),
    'topic.tracking.enable': setting.boolean(true),
    'topic.tracking.allow.reset': setting.boolean(true),
    'odradek.file.connectors.enable': setting.boolean(true),
    'odradek.source.retry.client.errors': setting.boolean(false),
    'odradek.task.isolation': setting.oneOf(['packages', 'all', 'none'], 'packages')
  },
  invalidValue
)

type Values = typeof workerSettings.defaults
type NameWith<T> = { [Name in keyof Values]: Values[Name] extends T ? Name : never }[keyof Values]

/**
 * Other known settings. They are read elsewhere, reported as unsupported by the REST listeners, or harmless to ignore.
 */
const OTHERS = [
  'group.id',
  'connect.protocol',
  'exactly.once.source.support',
  'plugin.path',
  'plugin.discovery',
  'offset.flush.timeout.ms',
  'worker.unsync.backoff.ms',
  'listeners',
  'admin.listeners',
  'rest.port',
  'rest.host.name',
  'rest.advertised.host.name',
  'rest.advertised.port',
  'rest.advertised.listener',
  'rest.extension.classes',
  'response.http.headers.config',
  'access.control.allow.origin',
  'access.control.allow.methods',
  'ssl.client.auth',
  'inter.worker.key.generation.algorithm',
  'inter.worker.key.size',
  'inter.worker.signature.algorithm',
  'inter.worker.verification.algorithms',
  'connector.client.config.override.policy',
  'connector.client.config.override.allowlist',
  'odradek.version',
  'odradek.metrics.listener',
  'odradek.file.connectors.allowed.paths'
]

const FAMILY = /^(?:(?:key|value|header)\.converter(?:\.|$)|(?:config|offset|status)\.storage\.|metrics\.context\.)/
const CLIENT = /^(?:producer|consumer|admin)\./
const HTTPS = /^(?:admin\.)?listeners\.https\.(?=ssl\.)/
/** Ignoring such a setting could leave the worker less secure than the operator expects. */
const SECURITY =
  /^(?:(?:admin\.)?listeners\.|rest\.(?:ext|servlet|auth)|authentication\.|inter\.worker\.|connector\.client\.|odradek\.)/
const CLIENT_SECURITY = /^(?:ssl|sasl|security)\./

export function workerNumber(worker: Settings, name: NameWith<number>): number {
  return workerSettings.get(worker, name)
}

export function workerFlag(worker: Settings, name: NameWith<boolean>): boolean {
  return workerSettings.get(worker, name)
}

/** Which tasks run in a separate process. */
export function taskIsolation(worker: Settings): 'packages' | 'all' | 'none' {
  return workerSettings.get(worker, 'odradek.task.isolation')
}

/** Throws a ConfigError for an invalid value. */
export function checkWorkerValues(worker: Settings): void {
  workerSettings.read(worker)
}

/**
 * Throws a ConfigError for an unknown security setting. Other unknown settings only produce warnings, because the
 * config files and images of Java workers contain vendor-specific settings.
 */
export function checkWorkerNames(worker: Settings): string[] {
  const clients = [adminConfigDefinitions, producerConfigDefinitions, consumerConfigDefinitions]
  const known = [...workerSettings.names, ...OTHERS, ...clients.flatMap((all) => [...all.keys()])]
  return Object.keys(worker).flatMap((name) => {
    if (known.includes(name) || FAMILY.test(name) || isProviderSetting(name)) return []
    const prefix = (HTTPS.exec(name) ?? CLIENT.exec(name))?.[0] ?? ''
    const rest = name.slice(prefix.length)
    if (HTTPS.test(name) && rest === 'ssl.engine.factory.class')
      throw new ConfigError(`${name} is not supported, because the worker cannot load Java's classes`)
    if (known.includes(rest)) return []
    const meant = closest(rest, known)
    const message = `${name} is not a setting of a worker${meant === undefined ? '' : `; did you mean ${prefix}${meant}?`}`
    if (SECURITY.test(name)) throw new ConfigError(message)
    if (CLIENT_SECURITY.test(rest) && mayAskForProtection(rest, known)) throw new ConfigError(message)
    // The herder reports unknown client settings.
    return prefix === '' ? [message] : []
  })
}
