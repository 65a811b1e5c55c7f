// Joins this machine to a running cluster. The first startup queries the cluster, checks that the node is compatible,
// and formats its directories. Later startups refresh the stored cluster information, or use it unchanged if the
// cluster is down.
import { counted, errorText, formatAddress, samplePartitions, ZERO_UUID } from '@odradek/base'
import { Kafka } from '@odradek/client'
import {
  adminConfigDefinitions,
  type BrokerConfig,
  dropNeedlessPins,
  findInheritanceProblem,
  parseBootstrapServers
} from '@odradek/config'
import { formatStorage } from '@odradek/metadata'
import { firstCause } from '@odradek/operations/groups'
import {
  type Admission,
  claimNodeId,
  completeJoin,
  planJoin,
  quorumProperties,
  readInheritance,
  readMembership,
  type TaskClients
} from '@odradek/operations/tasks'
import { readMetaProperties } from '@odradek/storage'
import { sleep, unlessAborted } from '@odradek/world'
import { readProperties } from '../properties-file.ts'
import { loadConfig } from '../run-server.ts'
import { checkCompatibility, checkCores, checkEmpty, refused } from './checks.ts'
import { type Joined, readJoined, writeJoined } from './joined-files.ts'
import {
  BOOTSTRAP_SERVERS,
  explicitSetting,
  type JoinCommand,
  type NodeSettings,
  nodeSettings,
  STATIC_VOTERS,
  wantsVote
} from './node-settings.ts'
import { inheritProtections } from './protections.ts'

const CALL_MS = 15_000
/** How long a restart waits for the cluster. Kept short, because the quorum may depend on this node. */
const REFRESH_MS = 2000
const ATTEMPTS_MAX = 30
const RETRY_MS = 1000
const LISTED_PARTITIONS_MAX = 20

const configFor = (command: JoinCommand, joined: Omit<Joined, 'hadVote'>): BrokerConfig =>
  loadConfig(nodeSettings(command, joined)).config

/** Returns the settings with which to start the node, or undefined after a dry run. */
export async function prepareJoin(command: JoinCommand): Promise<NodeSettings | undefined> {
  const { world, join, print } = command
  // A draft config is enough to locate the directories, which do not depend on the cluster's response.
  const draft = configFor(command, {
    id: 0,
    isVoter: wantsVote(command),
    properties: { [BOOTSTRAP_SERVERS]: join.address },
    inheritance: { settings: {}, founders: [], epochs: {} }
  })
  const meta = await readMetaProperties(world.disk, draft.metadataLogDir)
  const stored = meta && (await readJoined(world.disk, draft.metadataLogDir))

  if (stored === undefined) {
    const joined = await withCluster(command, {}, (clients) => joinForFirstTime(command, clients, draft))
    return joined && nodeSettings(command, joined)
  }
  if (join.isDryRun) {
    print(`This machine has already joined as node ${stored.id}.`)
    return undefined
  }

  const renewed = await refreshJoined(command, stored, meta?.clusterId).catch((error) => {
    if (error?.code === 'AUDIT_LOG_UNWRITABLE') throw error
    return stored
  })
  const joined = { ...renewed, isVoter: renewed.isVoter || wantsVote(command) }

  // Validate the settings before storing them, so that --voter with a static quorum does not break later startups.
  const { metadataLogDir } = configFor(command, joined)
  await saveJoined(command, metadataLogDir, joined)
  return nodeSettings(command, joined)
}

async function joinForFirstTime(
  command: JoinCommand,
  clients: TaskClients,
  draft: BrokerConfig
): Promise<Joined | undefined> {
  const { world, print } = command
  const { replaced, isDryRun } = command.join
  const meta = await readMetaProperties(world.disk, draft.metadataLogDir)
  const isEmpty = meta === undefined

  const { clusterId } = await clients.admin.describeCluster()
  if (isEmpty) await checkEmpty(command, draft)
  else if (meta.clusterId !== clusterId)
    throw refused(`${draft.metadataLogDir} holds another cluster: choose an empty directory with --data`)

  const named = explicitSetting(command, 'node.id')
  const fixedId = meta?.nodeId ?? replaced ?? (named === undefined ? undefined : Number(named))
  const request = { id: fixedId, isVoter: wantsVote(command), isReplacing: replaced !== undefined }
  const admission = await planJoin(clients, request)

  const { isVoter, inheritance } = admission
  const takenOver = settingsOfReplaced(command, admission)
  const own = { ...admission.properties, ...Object.fromEntries(takenOver) }
  const planned = configFor(command, { ...admission, properties: own })
  await checkCompatibility(command, admission, planned)
  if (isEmpty) checkCores(admission, planned)
  const properties = await inheritProtections(command, { id: admission.id, properties: own, isNew: true }, admission)

  const id = fixedId ?? (isDryRun ? admission.id : await claimNodeId(clients, admission.id))
  const role = isVoter ? 'as a voter' : 'as a non-voter'
  print(`This machine ${isDryRun ? 'would join' : 'joins'} cluster ${clusterId} as node ${id}, ${role}.`)
  for (const [name, text] of takenOver) print(`It inherits ${name}=${text}.`)
  if (isEmpty) warnOfLostPartitions(command, admission)
  if (isDryRun) return undefined

  const joined = { id, isVoter, hadVote: false, properties, inheritance }
  const config = configFor(command, joined)
  const noInitialControllers = config.quorumVoters.length === 0
  await formatStorage(world, { config, clusterId, noInitialControllers, ignoreFormatted: true })
  await writeJoined(world.disk, config.metadataLogDir, joined)
  return joined
}

function warnOfLostPartitions({ print }: JoinCommand, { id, withoutReplica }: Admission): void {
  if (withoutReplica.length === 0) return

  const named = samplePartitions(withoutReplica, LISTED_PARTITIONS_MAX).join(', ')
  const problem = `Only node ${id} had ${counted(withoutReplica.length, 'partition')}, which will have no leader: ${named}`
  print(`WARNING: ${problem}. If its disk is lost, delete those topics and restore them from a backup.`)
}

/** The rack and the cores of the replaced node, unless the user has set them. */
function settingsOfReplaced(command: JoinCommand, { replaced }: Admission): [name: string, text: string][] {
  const settings = new Map<string, string>()
  if (replaced?.rack !== undefined) settings.set('broker.rack', replaced.rack)
  if (replaced !== undefined && replaced.cores > 1) settings.set('odradek.cores', String(replaced.cores))
  return [...settings].filter(([name]) => explicitSetting(command, name) === undefined)
}

/** Refreshes the voters and inherited settings. Rejects if the cluster does not respond within REFRESH_MS. */
async function refreshJoined(command: JoinCommand, stored: Joined, clusterId: string | undefined): Promise<Joined> {
  // Try a connection first, because the client would retry a broker that is down until it times out.
  const dial = async (address: { host: string; port: number }) =>
    (await command.world.network.connect({ ...address, timeoutMs: REFRESH_MS })).destroy()
  await Promise.any(parseBootstrapServers('--join', command.join.address.split(',')).map(dial))

  return await withCluster(command, { timeoutMs: REFRESH_MS }, async (clients) => {
    if ((await clients.admin.describeCluster()).clusterId !== clusterId) return stored
    const current = await withCurrentVoters(clients, stored)

    const cluster = await readInheritance(clients, current, { timeoutMs: REFRESH_MS })
    const joined = { ...current, properties: await inheritProtections(command, { ...current, isNew: false }, cluster) }
    const { inheritance: read, unknown } = cluster
    if (unknown.length > 0) return joined

    const config = configFor(command, joined)
    const inheritance = dropNeedlessPins(config, read)
    return findInheritanceProblem(config, inheritance) === undefined ? { ...joined, inheritance } : joined
  })
}

async function withCurrentVoters(clients: TaskClients, joined: Joined): Promise<Joined> {
  const membership = await readMembership(clients)
  if (membership.isStatic) return joined

  const { [STATIC_VOTERS]: _, ...others } = joined.properties
  return { ...joined, properties: { ...others, ...quorumProperties(membership) } }
}

/** Only prints a warning on failure, so that a node with a full disk still starts. */
async function saveJoined({ world, print }: JoinCommand, directory: string, joined: Joined): Promise<void> {
  try {
    await writeJoined(world.disk, directory, joined)
  } catch (error) {
    print(`WARNING: This node cannot save its cluster information: ${errorText(error)}`)
  }
}

/**
 * Releases the claim on the node id, and asks to be added as a voter. The node can serve without either, so failures
 * are only printed.
 */
export async function finishJoin(command: JoinCommand, config: BrokerConfig, signal: AbortSignal): Promise<void> {
  const { world, join, print } = command
  // Also bootstrap from this node's broker, because the --join broker may have left the cluster since the first
  // startup.
  const own = config.advertisedListeners.find(({ listenerName }) => listenerName === config.interBrokerListenerName)
  const brokers = config.isBroker && own?.host ? `${join.address},${formatAddress(own)}` : join.address

  for (let attempt = 1; !signal.aborted; attempt++) {
    try {
      return await withCluster(command, { brokers }, (clients) =>
        unlessAborted(completeMembership(command, clients, config), signal)
      )
    } catch (error) {
      if (signal.aborted || !config.isController) return
      if (attempt === 1) print(`This node is not a voter yet: ${errorText(error)}`)
      if (attempt === ATTEMPTS_MAX)
        return print(`WARNING: This node is running, but is not a voter: ${errorText(error)}`)
      await sleep(world, RETRY_MS, signal).catch(() => {})
    }
  }
}

async function completeMembership(command: JoinCommand, clients: TaskClients, config: BrokerConfig): Promise<void> {
  const { world, print } = command
  const { nodeId: id, metadataLogDir } = config
  const joined = await readJoined(world.disk, metadataLogDir)
  if (joined === undefined) throw refused(`${metadataLogDir} has lost its file joined.json`)

  const directoryId = (await readMetaProperties(world.disk, metadataLogDir))?.directoryId ?? ZERO_UUID
  const asksForVote = config.isController && !joined.hadVote
  const endpoints = (asksForVote ? config.advertisedControllerListeners : []).map(
    // The leader replaces localhost with the host that the controller registered.
    ({ listenerName, host, port }) => ({ listener: listenerName, host: host || 'localhost', port })
  )
  const hasVote = await completeJoin(clients, { id, directoryId, endpoints })

  const isRemoved = joined.hadVote && !hasVote
  const becomesBroker = isRemoved && !wantsVote(command)
  if (isRemoved) {
    const remedy = becomesBroker ? 'restart it with --voter' : 'start it once without --voter, and then with it'
    print(`WARNING: Node ${id} was removed from the voters. To make it a voter again, ${remedy}.`)
  }

  const role = becomesBroker ? { isVoter: false, hadVote: false } : { hadVote: joined.hadVote || hasVote }
  await saveJoined(command, metadataLogDir, await withCurrentVoters(clients, { ...joined, ...role }))
}

async function withCluster<T>(
  { world, join }: JoinCommand,
  { brokers = join.address, timeoutMs = CALL_MS }: { readonly brokers?: string; readonly timeoutMs?: number },
  use: (clients: TaskClients) => Promise<T>
): Promise<T> {
  const given = join.clientFile === undefined ? [] : [...readProperties(join.clientFile)]
  const client = Object.fromEntries(
    given.filter(([name]) => adminConfigDefinitions.has(name) && name !== 'bootstrap.servers')
  )

  await using kafka = new Kafka({ brokers, world })
  try {
    return await use({ world, admin: kafka.admin({ 'default.api.timeout.ms': timeoutMs, ...client }) })
  } catch (error) {
    const cause = firstCause(error)
    if (!/TIMED_OUT|AUTHENTICATION|AUTHORIZATION/.test(String(cause.code))) throw cause
    throw refused(
      `${brokers} rejected this node: ${cause.message}\nA secured cluster needs the credentials of an administrator in --command-config FILE.`
    )
  }
}
