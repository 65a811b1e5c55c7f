// Checks that run before a machine joins a cluster. A registered node is assigned replicas, so a node that could not
// serve them must not join.
import { errorText, formatAddress, isLocalOnly, OdradekError } from '@odradek/base'
import { type BrokerConfig, configuredCores } from '@odradek/config'
import { storageDirectories } from '@odradek/metadata'
import type { Admission } from '@odradek/operations/tasks'
import { readMetaProperties } from '@odradek/storage'
import { isLocalAddress } from '../client-listener.ts'
import { usableCores } from '../cores/usable-cores.ts'
import type { JoinCommand } from './node-settings.ts'

const CONNECT_MS = 15_000
const HOST_CHECK_MS = 5000

export const refused = (message: string): OdradekError => new OdradekError('JOIN_REFUSED', message)

export async function checkEmpty({ world }: JoinCommand, config: BrokerConfig): Promise<void> {
  for (const path of storageDirectories(config)) {
    if ((await readMetaProperties(world.disk, path)) !== undefined)
      throw refused(
        `${path} belongs to a node, while ${config.metadataLogDir} is empty: mount that disk, or empty both`
      )
  }
}

export async function checkCompatibility(
  command: JoinCommand,
  admission: Admission,
  config: BrokerConfig
): Promise<void> {
  checkFeatures(admission, config)
  await checkController(command, admission)
  await checkAdvertisedHost(command, config)
}

/** Each core of the replaced node was a broker with replicas, which only the same core of this node can take over. */
export function checkCores({ id, replaced }: Admission, config: BrokerConfig): void {
  const asked = configuredCores(config)
  if (replaced === undefined || (asked === 'all' ? usableCores() : asked) >= replaced.cores) return
  throw refused(
    `Node ${id} had ${replaced.cores} cores: start with --cores ${replaced.cores}, and restart with fewer when it has caught up`
  )
}

function checkFeatures({ activeController, brokerSettings }: Admission, config: BrokerConfig): void {
  const theirs = (name: string): string => brokerSettings.get(name)?.value ?? ''
  const listener = theirs('inter.broker.listener.name') || theirs('security.inter.broker.protocol')
  const isTiered = theirs('remote.log.storage.system.enable') === 'true'

  const lacking: string[] = []
  if (config.isBroker && config.interBrokerListenerName !== listener.toUpperCase())
    lacking.push(`the listener ${listener} between brokers`)
  if (config.controllerListenerNames[0] !== activeController.name)
    lacking.push(`the listener ${activeController.name} for controllers`)
  if (theirs('authorizer.class.name') !== '' && !config.get('authorizer.class.name')) lacking.push('an authorizer')
  if (config.isBroker && isTiered && !config.get('remote.log.storage.system.enable')) lacking.push('tiered storage')

  if (lacking.length > 0)
    throw refused(
      `The cluster has ${lacking.join(' and ')}, and this node does not: start it with the --secure, --tier or --config of the others`
    )
}

async function checkController({ world, join }: JoinCommand, { activeController }: Admission): Promise<void> {
  const at = formatAddress(activeController)
  if (isLocalOnly(activeController.host) && !isLocalAddress(join.address))
    throw refused(
      `The cluster's controller listens only on its own machine, at ${at}: restart it with --host NAME --voter`
    )

  try {
    const socket = await world.network.connect({ ...activeController, timeoutMs: CONNECT_MS })
    socket.destroy()
  } catch (error) {
    throw refused(`The cluster's controller at ${at} cannot be reached from here: ${errorText(error)}`)
  }
}

/**
 * Listens on the broker's port and connects to the --host name. Throws if a different server accepts the connection. A
 * failed connection only causes a warning, because behind NAT the name may work only from other machines.
 */
async function checkAdvertisedHost(
  { world, print, hostToCheck: host }: JoinCommand,
  config: BrokerConfig
): Promise<void> {
  const endpoint = config.brokerListeners.at(0)
  if (host === undefined || endpoint === undefined) return
  const { port, listenerName } = endpoint

  const arrival = Promise.withResolvers<boolean>()
  const listener = await world.network
    .listen({ host: endpoint.host || '0.0.0.0', port }, (socket) => {
      arrival.resolve(true)
      socket.destroy()
    })
    .catch((error) => {
      throw refused(`This machine cannot listen at ${formatAddress(endpoint)}: ${errorText(error)}`)
    })

  const timer = world.timers.schedule(HOST_CHECK_MS, () => arrival.resolve(false))
  const dialled = world.network.connect({ host, port, timeoutMs: HOST_CHECK_MS }).catch(() => arrival.resolve(false))
  const hasArrived = await arrival.promise
  timer.cancel()
  const socket = await dialled
  socket?.destroy()
  await listener.close()
  if (hasArrived) return

  const address = formatAddress({ host, port })
  const advertised = config.textOf('advertised.listeners') ?? `${listenerName}://${address}`
  const advice = `set --host to this machine's host name. If only other machines reach it by that name, add --override advertised.listeners=${advertised}`
  if (socket) throw refused(`${address} does not resolve to this machine: ${advice}`)
  print(`WARNING: This machine cannot reach itself at ${address}: ${advice}`)
}
