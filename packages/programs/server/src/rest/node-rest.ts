// Runs the HTTP service beside a node. The service is an ordinary client and never has the node's own credentials: if
// the node authenticates clients, callers log in as cluster users. This module is loaded only when the service is
// enabled.
import { errorText, formatAddress, isWildcard, OdradekError } from '@odradek/base'
import type { BrokerConfig, HostPort } from '@odradek/config'
import { isRestSetting } from '@odradek/rest-server/settings'
import { parseJaasSection } from '@odradek/security'
import type { Logger } from '@odradek/world'
import { type ConsolePlan, mergePlans, type NodeConsole, planConsole } from '../console/node-console.ts'
import type { RegistryAccess } from '../console/schemas.ts'
import { lazyChild } from '../services/lazy-child.ts'
import { type ConnectionTaker, listenForConsole } from '../services/listener.ts'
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
  const plan = mergePlans(plans)
  const ownKey = keySettings(plan.http.properties)
  const optionsFor = (current: ConsolePlan): RestServerOptions => ({
    // The properties keep the first key, so that a new one does not restart the service.
    properties: nodeProperties({ ...current, http: { ...plan.http, tokens: current.http.tokens } }, listener),
    keySource: ownKey || !current.http.listenerTls ? undefined : { listenerTls: keySettings(current.http.listenerTls) },
    otherListeners: otherListeners(current),
    registry
  })
  const options = optionsFor(plan)
  const child = lazyChild({ name: NAME, program: 'rest/rest-process' }, options)
  const { settings, ...served } = await (isInProcess
    ? startRest({ ...options, brokerClock })
    : startInChild(options, child.load))

  // The URL has the loopback address for a listener on all addresses.
  const reach = isWildcard(listener.host) ? ' and all other addresses' : ''
  return {
    ...served,
    text: `${served.url}${reach}${settings.takesAnonymous ? '' : ' (with a login)'}`,
    anonymousUser: settings.takesAnonymous ? ownUser(options.properties) : undefined,
    ownKey: ownKey && { listenerTls: ownKey },
    follow(next) {
      const isSameKind = typeof next.access === typeof plan.access && firstListener(next) !== undefined
      if (isSameKind) child.update(optionsFor(next))
    }
  }
}

/** The user of the service's own client. Empty if a certificate or a token determines it. */
function ownUser(properties: Properties): string {
  const { 'client.sasl.jaas.config': login, 'client.security.protocol': protocol = 'PLAINTEXT' } = properties
  if (login !== undefined) return parseJaasSection(login).at(0)?.options.username ?? ''
  const hasCertificate = Object.keys(properties).some((name) => name.startsWith('client.ssl.key'))
  return hasCertificate || /SASL/i.test(protocol) ? '' : 'ANONYMOUS'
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
  const properties = nodeProperties(plan, listener)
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

async function startInChild(
  options: RestServerOptions,
  load: () => Promise<ConnectionTaker>
): ReturnType<typeof startRest> {
  const { settings, address, close } = await createRestServer(options)
  await close()

  return { ...(await listenForConsole(address, load)), settings }
}

function keySettings(settings: Properties = {}): Properties | undefined {
  const entries = Object.entries(settings).filter(([name]) => name.startsWith('ssl.key'))
  return entries.length === 0 ? undefined : Object.fromEntries(entries)
}

function nodeProperties(plan: ConsolePlan, { host, port }: HostPort): Properties {
  const { http } = plan
  const { listeners, ...own } = http.properties
  if (listeners !== undefined)
    throw new OdradekError('CONFIG_INVALID', 'A node takes odradek.http.listener, not odradek.http.listeners')

  // Clients that send their passwords to a listener with TLS expect the same of this service.
  const key = keySettings(own) ?? keySettings(http.listenerTls)
  const scheme = key === undefined ? 'http' : 'https'
  return {
    ...('bootstrap.servers' in own ? {} : clientProperties(plan)),
    ...key,
    ...own,
    listeners: `${scheme}://${formatAddress({ host: host || '0.0.0.0', port })}`
  }
}

const firstListener = ({ access, http }: ConsolePlan) => (typeof access === 'string' ? http.tokens?.at(0) : access)

function otherListeners(plan: ConsolePlan): RestServerOptions['otherListeners'] {
  const { access, http } = plan
  if ('bootstrap.servers' in http.properties) return undefined
  return {
    passwords: typeof access === 'string' ? undefined : access.otherListeners,
    tokens: http.tokens?.filter(({ brokers }) => brokers !== firstListener(plan)?.brokers)
  }
}

function clientProperties(plan: ConsolePlan): Properties {
  const { access, http } = plan
  const first = firstListener(plan)
  if (first === undefined) {
    const remedy = 'set odradek.http.bootstrap.servers and odradek.http.client.*, or run kafka-rest-start'
    throw new OdradekError(
      'CONFIG_INVALID',
      `No listener of this node can authenticate the callers of the ${NAME}: ${remedy}`
    )
  }

  const acceptsPasswords = typeof access !== 'string' && access.hasLogin
  const acceptsOauth = http.tokens?.at(0) !== undefined
  return {
    ...Object.fromEntries(Object.entries(first.settings).map(([name, value]) => [`client.${name}`, value])),
    'bootstrap.servers': first.brokers,
    'authentication.method': [acceptsPasswords && 'BASIC', acceptsOauth && 'OAUTH'].filter(Boolean).join()
  }
}
