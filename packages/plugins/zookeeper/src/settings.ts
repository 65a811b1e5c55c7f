// Reads the service's settings from an unmodified zookeeper.properties. As in ZooKeeper, system property settings
// (`zookeeper.…`) may appear in the file without that prefix.

import { closest, editDistance, OdradekError } from '@odradek/base'
import { defineSettings, type Setting, setting } from '@odradek/config/define'

interface Address {
  readonly host: string
  readonly port: number
}

/** `server.1=host:2888:3888;2181` */
export interface Member {
  readonly id: number
  readonly host: string
  /** The first port, for the quorum. */
  readonly quorumPort: number
  /** The second port, for client connections that other servers relay. */
  readonly relayPort: number
  /** The address after the semicolon. Default: clientPortAddress and clientPort. */
  readonly client: Address
}

export interface ServiceSettings {
  /** The servers of the ensemble; empty for a standalone service. */
  readonly members: readonly Member[]
  readonly dataDir: string
  readonly dataLogDir: string
  /** '' means all addresses. */
  readonly host: string
  readonly port: number
  readonly tickMs: number
  readonly sessionTimeoutMinMs: number
  readonly sessionTimeoutMaxMs: number
  /** The largest number of connections from one address; 0 means unlimited. */
  readonly connectionsPerIpMax: number
  /** jute.maxbuffer: the maximum request size, in bytes. */
  readonly requestBytesMax: number
  /** snapCount */
  readonly transactionsBetweenSnapshots: number
  /** The enabled four-letter words; `*` means all. */
  readonly allowedWords: ReadonlySet<string>
  /** extendedTypesEnabled: znodes may have a time to live. */
  readonly hasExtendedTypes: boolean
  readonly superDigest: string | undefined
  /** znode.container.checkIntervalMs */
  readonly containerCheckMs: number
  /** quorumListenOnAllIPs */
  readonly isQuorumOnAllAddresses: boolean
  /** A line for each setting without effect. */
  readonly warnings: readonly string[]
}

const DEFAULT_REQUEST_BYTES_MAX = 0xfffff
const INT_MAX = 0x7fffffff
const PORT_MAX = 65_535
const NO_SECURITY = 'this service has no TLS and no SASL'

/** Settings that enforce authentication. Ignoring them would leave the service open against the operator's intent. */
const authenticationSettings = [
  'sessionRequireClientSASLAuth',
  'enforce.auth.enabled',
  'sslQuorum',
  'quorum.auth.serverRequireSasl',
  'quorum.auth.learnerRequireSasl'
]
const SECURITY_SETTING =
  /^(authProvider\.|ssl\.|kerberos\.|quorum\.auth\.|requireClientAuthScheme$|superUser$)|portUnification$/
/** Settings whose value matches what this service always does. */
const ALREADY_IN_EFFECT =
  /^((admin\.enableServer|reconfigEnabled|audit\.enable)=false|standaloneEnabled=true|(forceSync|leaderServes)=yes|skipACL=no)$/
const SERVER = /^server\.\d+$/

const isTrue = (text: string | undefined): boolean => text?.toLowerCase() === 'true'

const int = (byDefault: number, { min = -1, max = INT_MAX } = {}) => setting.wholeNumber(byDefault, { min, max })
/** As in ZooKeeper, any value other than `true` means false. */
const flag: Setting<boolean> = { ...setting.boolean(false), parse: isTrue }

export const serviceSettings = defineSettings(
  {
    dataDir: setting.string(''),
    dataLogDir: setting.string(''),
    clientPort: int(2181, { min: 0, max: PORT_MAX }),
    clientPortAddress: setting.string(''),
    quorumListenOnAllIPs: flag,
    tickTime: int(3000),
    minSessionTimeout: int(-1),
    maxSessionTimeout: int(-1),
    maxClientCnxns: int(60),
    'jute.maxbuffer': int(DEFAULT_REQUEST_BYTES_MAX, { min: 1 }),
    '4lw.commands.whitelist': setting.list(),
    extendedTypesEnabled: flag,
    'znode.container.checkIntervalMs': int(60_000, { min: 1 }),
    'DigestAuthenticationProvider.superDigest': setting.string(),
    snapCount: int(100_000),
    secureClientPort: setting.string(),
    dynamicConfigFile: setting.string(),
    peerType: setting.string()
  },
  ({ name, text, expected }) => invalid(`${name}=${text} is not ${expected}`)
)

export function serviceSettingsFrom(properties: ReadonlyMap<string, string>): ServiceSettings {
  const known = [...serviceSettings.names, ...authenticationSettings]
  const texts = Object.fromEntries(
    known.map((name) => [name, (properties.get(name) ?? properties.get(`zookeeper.${name}`))?.trim()])
  )
  refuseUnsupported((name) => texts[name])
  for (const name of properties.keys()) rejectMisspelledSecuritySetting(name)
  if (!texts.dataDir) throw invalid('dataDir is missing: specify the folder for the data')
  const given = serviceSettings.read(texts)
  const { dataDir, tickTime: tickMs } = given
  const sessionTimeoutMinMs = given.minSessionTimeout === -1 ? tickMs * 2 : given.minSessionTimeout
  const sessionTimeoutMaxMs = given.maxSessionTimeout === -1 ? tickMs * 20 : given.maxSessionTimeout
  if (tickMs <= 0) throw invalid('tickTime must be greater than 0')
  if (sessionTimeoutMinMs > sessionTimeoutMaxMs) throw invalid('minSessionTimeout is greater than maxSessionTimeout')
  const client = { host: given.clientPortAddress, port: given.clientPort }
  const servers = [...properties]
    .filter(([name]) => SERVER.test(name))
    .map(([name, value]) => parseMember(Number(name.slice(7)), value, client))
  return {
    // As in ZooKeeper, a single server line means a standalone service.
    members: servers.length < 2 ? [] : servers.sort((a, b) => a.id - b.id),
    dataDir,
    dataLogDir: given.dataLogDir || dataDir,
    ...(servers.length === 1 ? servers[0].client : client),
    tickMs,
    sessionTimeoutMinMs,
    sessionTimeoutMaxMs,
    connectionsPerIpMax: given.maxClientCnxns,
    requestBytesMax: given['jute.maxbuffer'],
    transactionsBetweenSnapshots: Math.max(2, given.snapCount),
    allowedWords: new Set(['srvr', ...given['4lw.commands.whitelist']]),
    hasExtendedTypes: given.extendedTypesEnabled,
    superDigest: given['DigestAuthenticationProvider.superDigest'],
    containerCheckMs: given['znode.container.checkIntervalMs'],
    isQuorumOnAllAddresses: given.quorumListenOnAllIPs,
    warnings: listWarnings(properties, new Set(known))
  }
}

function refuseUnsupported(get: (name: string) => string | undefined): void {
  const demand = get('secureClientPort') ? 'secureClientPort' : authenticationSettings.find((name) => isTrue(get(name)))
  if (demand !== undefined) throw invalid(`${demand} is not supported: ${NO_SECURITY}. Remove the setting`)
  if (get('dynamicConfigFile'))
    throw invalid('dynamicConfigFile is not supported: replace it with the server.N lines of that file')
  if (get('peerType')?.toLowerCase() === 'observer')
    throw invalid('peerType=observer is not supported: every server votes')
}

function rejectMisspelledSecuritySetting(written: string): void {
  const name = written.replace(/^zookeeper\./, '')
  const demands = ['secureClientPort', ...authenticationSettings]
  if (demands.includes(name)) return
  const meant = demands.find((demand) => editDistance(name.toLowerCase(), demand.toLowerCase()) <= 2)
  if (meant !== undefined)
    throw invalid(`${written} looks like ${meant}, which is not supported: ${NO_SECURITY}. Remove the setting`)
}

/** The warnings omit values, because some are passwords. */
function listWarnings(properties: ReadonlyMap<string, string>, known: ReadonlySet<string>): string[] {
  return [...properties].flatMap(([written, text]) => {
    const name = written.replace(/^zookeeper\./, '')
    if (known.has(name) || SERVER.test(written) || ALREADY_IN_EFFECT.test(`${name}=${text.trim()}`)) return []
    if (SECURITY_SETTING.test(name)) return `${written} has no effect: ${NO_SECURITY}, and accepts every client`
    const meant = closest(name, [...known])
    return `${written} has no effect in this service${meant === undefined ? '' : `; did you mean ${meant}?`}`
  })
}

function parseMember(id: number, text: string, otherwise: Address): Member {
  const [, host, quorumPort, relayPort, clientHost = otherwise.host, clientPort = otherwise.port] =
    /^(\[[^\]]+\]|[^:]+):(\d+):(\d+)(?::participant)?(?:;(?:(?:(\[[^\]]+\]|[^:]+):)?(\d+))?)?$/i.exec(text.trim()) ?? []
  if (host === undefined || [quorumPort, relayPort, clientPort].some((port) => Number(port) > PORT_MAX))
    throw invalid(`server.${id}=${text} is not HOST:PORT:PORT[;[HOST:]PORT]; observers are not supported`)
  const bare = (name: string): string => name.replace(/^\[|\]$/g, '')
  const client = { host: bare(clientHost), port: Number(clientPort) }
  return { id, host: bare(host), quorumPort: Number(quorumPort), relayPort: Number(relayPort), client }
}

function invalid(what: string): OdradekError {
  return new OdradekError('CONFIG_INVALID', `zookeeper.properties: ${what}.`)
}
