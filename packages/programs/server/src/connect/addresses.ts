// The addresses on which a worker's REST API listens, and the address that it advertises to other workers.

import { formatAddress, isWildcard } from '@odradek/base'
import { ConfigError, list, oneOf, type Settings } from '@odradek/connect'
import { interfaceAddresses } from '@odradek/world/node'
import type { Address } from './rest-server.ts'
import { checkClientAuth, type ListenersSetting } from './rest-tls.ts'

const PORT = 8083
const ADVERTISED = 'rest.advertised.listener'

export interface Listener extends Address {
  readonly protocol: 'http' | 'https'
  readonly setting: ListenersSetting
  /** Whether it serves /admin. */
  readonly hasAdmin: boolean
}

/**
 * Returns warnings for Apache Kafka REST settings that have no effect here. Throws a ConfigError for ignored security
 * settings.
 */
export function restWarnings(worker: Settings): string[] {
  const ignored = ['access.control.allow.origin', 'access.control.allow.methods']
  const extension = list(worker['rest.extension.classes']).find(
    (name) => !name.endsWith('BasicAuthSecurityRestExtension')
  )
  if (extension !== undefined)
    throw new ConfigError(
      `rest.extension.classes: ${extension} is not supported, only BasicAuthSecurityRestExtension; remove it, and put a proxy in front of the worker`
    )
  const listeners = parseListeners(worker)
  const secured = new Set(listeners.flatMap(({ protocol, setting }) => (protocol === 'https' ? [setting] : [])))
  for (const setting of secured) checkClientAuth(worker, setting)
  const isUnsigned =
    list(worker['rest.extension.classes']).length > 0 &&
    (worker['connect.protocol'] ?? 'sessioned').toLowerCase() !== 'sessioned'
  const own = interWorkerListener(worker, listeners)
  const { protocol } = advertisedListener(worker, own)
  const hasProxy = 'rest.advertised.host.name' in worker || 'rest.advertised.port' in worker
  return [
    ...(isUnsigned
      ? [
          'connect.protocol: requests between workers need no password, and are only signed if this setting is sessioned'
        ]
      : []),
    ...ignored
      .filter((name) => worker[name]?.trim())
      .map((name) => `${name}: the worker sends no CORS headers; put a proxy in front of it`),
    ...['rest.port', 'rest.host.name']
      .filter((name) => name in worker)
      .map((name) => `${name} has no effect since Kafka 3: set listeners`),
    ...(protocol === own.protocol || hasProxy
      ? []
      : [`${ADVERTISED}: listeners has no ${protocol} address, so other workers cannot connect`])
  ]
}

/**
 * Returns the entries of `listeners`, then those of `admin.listeners`. By default, the worker only listens on loopback.
 */
export function parseListeners(worker: Settings): Listener[] {
  const given = list(worker.listeners)
  const main = (given.length === 0 ? [`http://127.0.0.1:${PORT}`] : given).map((text) =>
    parseListener(text, 'listeners')
  )
  if (worker['admin.listeners'] === undefined) return main
  const admin = list(worker['admin.listeners']).map((text) => parseListener(text, 'admin.listeners'))
  const isListedIn = (one: Listener, others: readonly Listener[]): boolean =>
    one.port !== 0 && others.map(listenerUrl).includes(listenerUrl(one))
  return [
    ...main.map((one) => ({ ...one, hasAdmin: isListedIn(one, admin) })),
    ...admin.filter((one) => !isListedIn(one, main))
  ]
}

function parseListener(text: string, setting: ListenersSetting): Listener {
  const match = /^http(s?):\/\/(.*):(\d+)$/i.exec(text)
  if (match === null || Number(match[3]) > 65_535)
    throw ConfigError.forSetting({
      setting,
      value: text,
      problem: `Unable to parse URL '${text}'; write http://HOST:PORT or https://HOST:PORT`
    })
  const host = match[2].replace(/^\[|\]$/g, '') || '::'
  return { protocol: match[1] === '' ? 'http' : 'https', host, port: Number(match[3]), setting, hasAdmin: true }
}

/**
 * The listener that other workers connect to. Like Apache Kafka, prefers HTTP if both HTTP and HTTPS are configured.
 */
export function interWorkerListener(worker: Settings, listeners: readonly Listener[]): Listener {
  const wanted = advertisedProtocol(worker, 'http')
  return listeners.find(({ setting, protocol }) => setting === 'listeners' && protocol === wanted) ?? listeners[0]
}

function advertisedProtocol(worker: Settings, byDefault: Listener['protocol']): Listener['protocol'] {
  return oneOf({ [ADVERTISED]: worker[ADVERTISED]?.toLowerCase() || byDefault }, ADVERTISED, ['http', 'https'])
}

/** Applies the `rest.advertised.*` settings, which default to the listener's address. */
export function advertisedListener(worker: Settings, listener: Listener): Listener {
  const { protocol, host, port } = listener
  const advertisedPort = worker['rest.advertised.port']
  return {
    ...listener,
    protocol: advertisedProtocol(worker, protocol),
    host:
      worker['rest.advertised.host.name']?.trim() ||
      (isWildcard(host) ? (interfaceAddresses().at(0) ?? '127.0.0.1') : host),
    port: advertisedPort === undefined ? port : Number(advertisedPort)
  }
}

export function listenerUrl({ protocol, host, port }: Listener): string {
  return `${protocol}://${formatAddress({ host, port })}/`
}
