// Znode ACLs, with the schemes world, ip, digest and auth. A znode's ACL is not inherited by its children.
import { createHash } from 'node:crypto'
import { ZkError, type ZkErrorCode } from './codes.ts'
import type { JuteReader, JuteWriter } from './jute.ts'
import { ACL_ENTRIES_MAX, IDENTITY_LENGTH_MAX } from './limits.ts'

/** The identity of a client in one scheme. A client may have several. */
export interface Identity {
  readonly scheme: string
  readonly id: string
}

export interface AclEntry extends Identity {
  readonly permissions: number
}

/** Grants all permissions to everyone. Nearly all znodes have this ACL, and share this one object. */
export const OPEN_ACL: readonly AclEntry[] = [{ permissions: 31, scheme: 'world', id: 'anyone' }]
export const READ_ONLY_ACL: readonly AclEntry[] = [{ permissions: 1, scheme: 'world', id: 'anyone' }]

export const SUPER_USER: Identity = { scheme: 'super', id: '' }

export function isAllowed(acl: readonly AclEntry[], permission: number, identities: readonly Identity[]): boolean {
  if (acl === OPEN_ACL || acl.length === 0) return true
  if (identities.some(({ scheme }) => scheme === SUPER_USER.scheme)) return true
  return acl.some((entry) => (entry.permissions & permission) !== 0 && matchesIdentity(entry, identities))
}

function matchesIdentity({ scheme, id }: AclEntry, identities: readonly Identity[]): boolean {
  if (scheme === 'world') return id === 'anyone'
  return identities.some((own) => own.scheme === scheme && (scheme === 'ip' ? isInRange(own.id, id) : own.id === id))
}

/** Normalizes an ACL for storage: removes duplicates, and expands `auth` to the client's digest identities. */
export function normalizeAcl(
  acl: readonly AclEntry[],
  identities: readonly Identity[]
): readonly AclEntry[] | ZkErrorCode {
  if (acl.length === 0 || acl.length > ACL_ENTRIES_MAX) return ZkError.invalidAcl
  const [first] = acl
  if (acl.length === 1 && first.permissions === 31 && first.scheme === 'world' && isValidId(first)) return OPEN_ACL
  const own = identities.filter(({ scheme }) => scheme === 'digest')
  const entries = new Map<string, AclEntry>()
  for (const entry of acl) {
    if (entry.scheme === 'auth' ? own.length === 0 : !isValidId(entry)) return ZkError.invalidAcl
    const { permissions } = entry
    for (const { scheme, id } of entry.scheme === 'auth' ? own : [entry])
      entries.set(`${permissions} ${scheme} ${id}`, { permissions, scheme, id })
    if (entries.size > ACL_ENTRIES_MAX) return ZkError.invalidAcl
  }
  return [...entries.values()]
}

function isValidId({ scheme, id }: Identity): boolean {
  if (id.length > IDENTITY_LENGTH_MAX) return false
  if (scheme === 'world') return id === 'anyone'
  if (scheme === 'digest') return /^[^:]*:[^:]+$/.test(id)
  return scheme === 'ip' && parseIpRange(id) !== undefined
}

/** Converts `user:password` to a digest identity, which contains a hash instead of the password. */
export function digestIdentity(credentials: string): Identity {
  const [user] = credentials.split(':', 1)
  return { scheme: 'digest', id: `${user}:${createHash('sha1').update(credentials).digest('base64')}` }
}

function isInRange(address: string, range: string): boolean {
  const wanted = parseIpRange(range)
  const own = parseIpRange(address)
  if (wanted === undefined || own === undefined) return false
  const size = 2 ** (32 - wanted.bits)
  return Math.floor(own.address / size) === Math.floor(wanted.address / size)
}

/** `127.0.0.0/8`, or one address. Only IPv4, as in ZooKeeper. */
function parseIpRange(text: string): { address: number; bits: number } | undefined {
  const match = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})(?:\/(\d{1,2}))?$/.exec(text)
  if (match === null) return undefined
  const parts = match.slice(1, 5).map(Number)
  const bits = Number(match[5] ?? 32)
  if (bits > 32 || parts.some((part) => part > 255)) return undefined
  return { address: parts.reduce((address, part) => address * 256 + part, 0), bits }
}

export function readAcl(reader: JuteReader): AclEntry[] {
  return reader.list(() => ({ permissions: reader.int32(), scheme: reader.path(), id: reader.path() }))
}

export function writeAcl(writer: JuteWriter, acl: readonly AclEntry[]): void {
  writer.list(acl, ({ permissions, scheme, id }) => writer.int32(permissions).text(scheme).text(id))
}
