// Runs the HTTP service beside a node. The service is an ordinary client and never has the node's own credentials: if
// the node authenticates clients, callers log in as cluster users. This module is loaded only when the service is
// enabled.
import { errorText, formatAddress, isWildcard, OdradekError } from '@odradek/base'
import type { BrokerConfig, HostPort } from '@odradek/config'
import { isRestSetting } from '@odradek/rest-server/settings'
import type { Logger } from '@odradek/world'
import { type ConsolePlan, type NodeConsole, planConsole } from '../console/node-console.ts'
import type { RegistryAccess } from '../console/schemas.ts'
import { listenForConsole } from '../services/listener.ts'
import type { Properties } from './properties.ts'
import { createRestServer, type RestServerOptions, startRest } from './server.ts'

const NAME = 'HTTP service'
const PASSWORD_WARNING =
  'The HTTP service accepts the password of every cluster user on the same port as signed tokens. ' +
  'If browsers can reach that port, set odradek.http.authentication.method=NONE to accept signed tokens only. ' +
  'To keep accepting passwords without this warning, set it to '

interface NodeRestOptions {
  readonly listener: HostPort
  readonly registry: RegistryAccess | undefined
  /** Runs the service without a child process, for a node that is embedded in a user's program. */
  readonly isInProcess?: boolean
  readonly brokerClock?: RestServerOptions['brokerClock']
}

/** `plans` are those of the brokers that one command runs. Rejects when the settings or the address cannot be used. */
export async function serveNodeRest(
  plans: readonly ConsolePlan[],
  { listener, registry, isInProcess, brokerClock }: NodeRestOptions
): Promise<NodeConsole> {
  const options = { properties: nodeProperties(plans, listener), registry }
  const { settings, ...served } = await (isInProcess ? startRest({ ...options, brokerClock }) : startInChild(options))

  // The URL has the loopback address for a listener on all addresses.
  const reach = isWildcard(listener.host) ? ' and all other addresses' : ''
  return { ...served, text: `${served.url}${reach}${settings.takesAnonymous ? '' : ' (with a login)'}` }
}

/**
 * Rejects invalid settings and logs risky ones. A node calls this before startup, so that it does not become a partition
 * leader only to exit again.
 */
export async function checkNodeRest(config: BrokerConfig, listener: HostPort, logger: Logger): Promise<void> {
  const listeners = config.brokerListeners.map(({ listenerName, host, port }) => ({
    name: listenerName,
    host,
    port,
    isController: false
  }))
  const plan = planConsole({ config, listeners })
  const properties = nodeProperties([plan], listener)
  try {
    const { settings, close } = await createRestServer({ properties })
    await close()

    const methods = settings['authentication.method']
    const inheritsPasswords = methods.includes('BASIC') && !('authentication.method' in plan.http.properties)
    if (inheritsPasswords && settings.tokenKeys.length > 0)
      logger.log('WARN', 'kafka.server.Http', `${PASSWORD_WARNING}${methods.join()}.`)
  } catch (cause) {
    const isSetting = (name: string) => isRestSetting(name) || name in properties || /^(client|ssl)\./.test(name)
    const message = errorText(cause).replace(/[\w-]+(\.[\w-]+)+/g, (name) =>
      isSetting(name) ? `odradek.http.${name}` : name
    )
    throw new OdradekError('CONFIG_INVALID', message, { cause })
  }
}

async function startInChild(options: RestServerOptions): ReturnType<typeof startRest> {
  const { settings, address, close } = await createRestServer(options)
  await close()

  const { ServedByChild } = await import('../services/served-by-child.ts')
  const load = async () => new ServedByChild({ name: NAME, program: 'rest/rest-process' }, options)
  return { ...(await listenForConsole(address, load)), settings }
}

function nodeProperties(plans: readonly ConsolePlan[], { host, port }: HostPort): Properties {
  const [{ http, registry }] = plans
  const { listeners, ...own } = http.properties
  if (listeners !== undefined)
    throw new OdradekError('CONFIG_INVALID', 'A node takes odradek.http.listener, not odradek.http.listeners')

  // Clients that send their passwords to a listener with TLS expect the same of this service.
  const isKey = (name: string): boolean => name.startsWith('ssl.key')
  const hasOwnKey = Object.keys(own).some(isKey)
  const key = hasOwnKey ? [] : Object.entries(registry.listenerTls ?? {}).filter(([name]) => isKey(name))
  const scheme = hasOwnKey || key.length > 0 ? 'https' : 'http'
  return {
    ...('bootstrap.servers' in own ? {} : clientProperties(plans)),
    ...Object.fromEntries(key),
    ...own,
    listeners: `${scheme}://${formatAddress({ host: host || '0.0.0.0', port })}`
  }
}

function clientProperties(plans: readonly ConsolePlan[]): Properties {
  const candidates = plans.map(({ access, registry }) => (typeof access === 'string' ? registry.tokens?.at(0) : access))
  const [[first], [{ access, registry }]] = [candidates, plans]
  if (first === undefined) {
    const remedy = 'set odradek.http.bootstrap.servers and odradek.http.client.*, or run kafka-rest-start'
    throw new OdradekError(
      'CONFIG_INVALID',
      `No listener of this node can authenticate the callers of the ${NAME}: ${remedy}`
    )
  }

  const acceptsPasswords = typeof access !== 'string' && access.hasLogin
  const acceptsOauth = registry.tokens?.some(({ brokers }) => brokers === first.brokers)
  return {
    ...Object.fromEntries(Object.entries(first.settings).map(([name, value]) => [`client.${name}`, value])),
    // The service must find the cluster while any one broker is down.
    'bootstrap.servers': candidates.flatMap((each) => each?.brokers ?? []).join(),
    'authentication.method': [acceptsPasswords && 'BASIC', acceptsOauth && 'OAUTH'].filter(Boolean).join()
  }
}
