// The records of the transaction log. A transaction contains only resolved changes, so replaying the same records
// restores the same tree and sessions. On disk, a transaction is the value of one record: an int32 encoding version,
// followed by the Jute-encoded fields.
import { DecodeError } from '@odradek/base'
import { type AclEntry, OPEN_ACL, readAcl, writeAcl } from './acl.ts'
import { JuteReader, type JuteWriter } from './jute.ts'

export type NodeKind = 'persistent' | 'ephemeral' | 'container' | 'ttl'

export interface CreateNode {
  readonly type: 'create'
  readonly path: string
  readonly data: Buffer | null
  readonly acl: readonly AclEntry[]
  readonly kind: NodeKind
  /**
   * A `ttl` znode is deleted after this many milliseconds without a change, if it has no children. 0 for other kinds.
   */
  readonly ttlMs: number
}

export type Change =
  | CreateNode
  | { readonly type: 'delete'; readonly path: string }
  | { readonly type: 'setData'; readonly path: string; readonly data: Buffer | null; readonly version: number }
  | { readonly type: 'setAcl'; readonly path: string; readonly acl: readonly AclEntry[]; readonly version: number }
  /** The version check operation of a multi. Changes nothing. */
  | { readonly type: 'check'; readonly path: string }
  | { readonly type: 'createSession'; readonly timeoutMs: number; readonly password: Buffer }
  /** Deletes the ephemeral znodes of the session too. */
  | { readonly type: 'closeSession' }

export interface Transaction {
  /** The transaction id, which counts all transactions. */
  readonly zxid: number
  readonly timeMs: number
  readonly sessionId: number
  /** Applied atomically. A multi has several changes. */
  readonly changes: readonly Change[]
}

const ENCODING = 1
const types = ['create', 'delete', 'setData', 'setAcl', 'check', 'createSession', 'closeSession'] as const
const kinds: readonly NodeKind[] = ['persistent', 'ephemeral', 'container', 'ttl']

export function encodeTransaction(writer: JuteWriter, { zxid, timeMs, sessionId, changes }: Transaction): Buffer {
  writer.int32(ENCODING).int64(zxid).int64(timeMs).int64(sessionId)
  return writer.list(changes, writeChange).take()
}

/** The result copies its data, and keeps no reference to `bytes`. */
export function decodeTransaction(bytes: Buffer): Transaction {
  const reader = new JuteReader(bytes)
  const encoding = reader.int32()
  if (encoding !== ENCODING)
    throw new DecodeError(`a transaction in encoding ${encoding}, which this release does not know`)
  return { zxid: reader.int64(), timeMs: reader.int64(), sessionId: reader.int64(), changes: reader.list(readChange) }
}

/** Copies the bytes, so that they do not keep a whole frame or batch in memory. */
export function copyBytes(data: Buffer | null): Buffer | null {
  if (data === null) return null
  const own = Buffer.allocUnsafeSlow(data.length)
  data.copy(own)
  return own
}

export function writeNodeKind(writer: JuteWriter, kind: NodeKind, ttlMs: number): void {
  writer.int32(kinds.indexOf(kind)).int64(ttlMs)
}

export function readNodeKind(reader: JuteReader): { kind: NodeKind; ttlMs: number } {
  const code = reader.int32()
  const kind = kinds[code]
  if (kind === undefined) throw new DecodeError(`a znode of the unknown kind ${code}`)
  return { kind, ttlMs: reader.int64() }
}

function writeChange(change: Change, writer: JuteWriter): void {
  writer.int32(types.indexOf(change.type))
  switch (change.type) {
    case 'create':
      writer.text(change.path).buffer(change.data)
      writeAcl(writer, change.acl)
      writeNodeKind(writer, change.kind, change.ttlMs)
      return
    case 'setData':
      writer.text(change.path).buffer(change.data).int32(change.version)
      return
    case 'setAcl':
      writer.text(change.path)
      writeAcl(writer, change.acl)
      writer.int32(change.version)
      return
    case 'createSession':
      writer.int32(change.timeoutMs).buffer(change.password)
      return
    case 'closeSession':
      return
    default:
      writer.text(change.path)
  }
}

function readChange(reader: JuteReader): Change {
  const code = reader.int32()
  const type = types[code]
  switch (type) {
    case 'create':
      return {
        type,
        path: reader.path(),
        data: copyBytes(reader.buffer()),
        acl: readSharedAcl(reader),
        ...readNodeKind(reader)
      }
    case 'delete':
    case 'check':
      return { type, path: reader.path() }
    case 'setData':
      return { type, path: reader.path(), data: copyBytes(reader.buffer()), version: reader.int32() }
    case 'setAcl':
      return { type, path: reader.path(), acl: readSharedAcl(reader), version: reader.int32() }
    case 'createSession':
      return { type, timeoutMs: reader.int32(), password: copyBytes(reader.buffer()) ?? Buffer.alloc(0) }
    case 'closeSession':
      return { type }
    default:
      throw new DecodeError(`a change of the unknown type ${code}`)
  }
}

/** All znodes with the open ACL share one object. */
export function readSharedAcl(reader: JuteReader): readonly AclEntry[] {
  const acl = readAcl(reader)
  const [first] = acl
  return acl.length === 1 && first.permissions === 31 && first.scheme === 'world' ? OPEN_ACL : acl
}
