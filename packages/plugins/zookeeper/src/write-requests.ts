// Decodes requests that may change the tree, alone or within a multi.
import { DecodeError } from '@odradek/base'
import { type AclEntry, readAcl } from './acl.ts'
import { OpCode } from './codes.ts'
import type { JuteReader } from './jute.ts'

export interface CreateRequest {
  readonly type: 'create'
  /** The operation, which also determines whether the response contains the znode's stat. */
  readonly opCode: number
  readonly path: string
  readonly data: Buffer | null
  readonly acl: readonly AclEntry[]
  readonly flags: number
  /** -1 without a time to live. */
  readonly ttlMs: number
}

export type WriteRequest =
  | CreateRequest
  | { readonly type: 'delete'; readonly path: string; readonly version: number }
  | { readonly type: 'setData'; readonly path: string; readonly data: Buffer | null; readonly version: number }
  | { readonly type: 'setAcl'; readonly path: string; readonly acl: readonly AclEntry[]; readonly version: number }
  | { readonly type: 'check'; readonly path: string; readonly version: number }

/** Undefined for an operation that writes nothing. */
export function readWriteRequest(opCode: number, reader: JuteReader): WriteRequest | undefined {
  switch (opCode) {
    case OpCode.create:
    case OpCode.create2:
    case OpCode.createContainer:
    case OpCode.createTtl: {
      const path = reader.path()
      const data = reader.buffer()
      const acl = readAcl(reader)
      const flags = reader.int32()
      return {
        type: 'create',
        opCode,
        path,
        data,
        acl,
        flags,
        ttlMs: opCode === OpCode.createTtl ? reader.int64() : -1
      }
    }
    case OpCode.delete:
      return { type: 'delete', path: reader.path(), version: reader.int32() }
    case OpCode.setData:
      return { type: 'setData', path: reader.path(), data: reader.buffer(), version: reader.int32() }
    case OpCode.setAcl:
      return { type: 'setAcl', path: reader.path(), acl: readAcl(reader), version: reader.int32() }
    case OpCode.check:
      return { type: 'check', path: reader.path(), version: reader.int32() }
    default:
      return undefined
  }
}

/** Reads the operations of a multi. Each has a header with its opcode, and a final header marks the end. */
export function readParts<T>(reader: JuteReader, read: (opCode: number) => T | undefined): T[] {
  const parts: T[] = []
  for (;;) {
    const opCode = reader.int32()
    const isDone = reader.bool()
    reader.int32()
    if (isDone) return parts
    const part = read(opCode)
    if (part === undefined) throw new DecodeError(`operation ${opCode} cannot be a part of a multi`)
    parts.push(part)
  }
}
