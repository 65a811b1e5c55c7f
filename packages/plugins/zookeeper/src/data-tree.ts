// The service's state: znodes and sessions. Only `replay` changes it, and replay is deterministic and cannot fail,
// because each change was validated before it was written (prepare-change.ts).
import { assert } from '@odradek/base'
import { type AclEntry, OPEN_ACL, READ_ONLY_ACL } from './acl.ts'
import { EventType, type EventTypeCode } from './codes.ts'
import type { Change, CreateNode, NodeKind, Transaction } from './transactions.ts'
import { baseName, CONFIG_PATH, parentZnode, SYSTEM_PATHS } from './znode-path.ts'

export interface Znode {
  data: Buffer | null
  acl: readonly AclEntry[]
  /** The zxids of the znode's creation, of its last data change, and of the last creation or deletion of a child. */
  createdZxid: number
  modifiedZxid: number
  childrenZxid: number
  createdMs: number
  modifiedMs: number
  version: number
  aclVersion: number
  /** The number of children ever created, which is the suffix of the next sequential child. */
  creations: number
  readonly kind: NodeKind
  /** The session of an ephemeral znode; 0 for others. */
  readonly owner: number
  readonly ttlMs: number
  /** Undefined when the znode has never had children. */
  children: Set<string> | undefined
  /** The id of the capture that already contains this znode; see {@link DataTree.capture}. */
  capturedBy: number
}

export interface Session {
  readonly timeoutMs: number
  readonly password: Buffer
}

/** Called for each change in order, so that watch events have the same order. */
export interface ReplayListener {
  onEvent(type: EventTypeCode, path: string, acl: readonly AclEntry[]): void
  /** Called after each change of the transaction is applied. `node` is undefined after a deletion. */
  onChanged(change: Change, node: Znode | undefined): void
}

/** Receives every znode in its state at the start of the capture, before a replay changes or deletes it. */
export interface Capture {
  readonly id: number
  take(path: string, node: Znode): void
}

const NODE_BYTES = 500
const ACL_ENTRY_BYTES = 100

const noListener: ReplayListener = { onEvent: () => undefined, onChanged: () => undefined }

export class DataTree {
  readonly nodes = new Map<string, Znode>()
  readonly sessions = new Map<number, Session>()
  readonly #ephemerals = new Map<number, Set<string>>()
  /** Znodes that the service may delete automatically: containers and TTL nodes. */
  readonly temporary = new Set<string>()
  lastZxid = 0
  lastSessionId = 0
  /** The zxids of the last znode deletion and of the last ACL change, on which reads may depend. */
  deletedZxid = 0
  aclZxid = 0
  /** Bytes of paths and data. */
  sizeInBytes = 0
  #aclBytes = 0
  #capture: Capture | undefined

  /** With `isEmpty`, omits the system znodes, for loading a snapshot. */
  constructor({ isEmpty = false } = {}) {
    if (isEmpty) return
    for (const path of SYSTEM_PATHS) {
      const acl = path === CONFIG_PATH ? READ_ONLY_ACL : OPEN_ACL
      this.add(
        path,
        newNode({ type: 'create', path, data: Buffer.alloc(0), acl, kind: 'persistent', ttlMs: 0 }, 0, 0, 0)
      )
    }
    for (const path of SYSTEM_PATHS) {
      if (path !== '/') this.link(path)
    }
  }

  /** The approximate memory of all znodes. */
  get memoryBytes(): number {
    return this.sizeInBytes + this.#aclBytes + NODE_BYTES * this.nodes.size
  }

  /** Paths of the ephemeral znodes of a session. */
  sessionEphemerals(sessionId: number): ReadonlySet<string> {
    return this.#ephemerals.get(sessionId) ?? new Set()
  }

  get ephemerals(): ReadonlyMap<number, ReadonlySet<string>> {
    return this.#ephemerals
  }

  replay(transaction: Transaction, listener: ReplayListener = noListener): void {
    const { zxid, changes } = transaction
    assert(zxid > this.lastZxid, 'transactions are replayed in their order, each once')
    for (const change of changes) listener.onChanged(change, this.#apply(change, transaction, listener))
    this.lastZxid = zxid
  }

  #apply(change: Change, transaction: Transaction, listener: ReplayListener): Znode | undefined {
    const { zxid, timeMs, sessionId } = transaction
    switch (change.type) {
      case 'create':
        return this.#create(change, transaction, listener)
      case 'delete':
        this.#delete(change.path, zxid, listener)
        return undefined
      case 'setData': {
        const node = this.#beforeChange(change.path)
        this.sizeInBytes += dataLength(change.data) - dataLength(node.data)
        node.data = change.data
        node.version = change.version
        node.modifiedZxid = zxid
        node.modifiedMs = timeMs
        listener.onEvent(EventType.dataChanged, change.path, node.acl)
        return node
      }
      case 'setAcl': {
        const node = this.#beforeChange(change.path)
        this.#aclBytes += aclBytes(change.acl) - aclBytes(node.acl)
        node.acl = change.acl
        node.aclVersion = change.version
        this.aclZxid = zxid
        return node
      }
      case 'createSession':
        this.sessions.set(sessionId, { timeoutMs: change.timeoutMs, password: change.password })
        this.lastSessionId = Math.max(this.lastSessionId, sessionId)
        return undefined
      case 'closeSession':
        for (const path of this.sessionEphemerals(sessionId)) this.#delete(path, zxid, listener)
        this.sessions.delete(sessionId)
        return undefined
      case 'check':
        return this.nodes.get(change.path)
    }
  }

  #create(change: CreateNode, { zxid, timeMs, sessionId }: Transaction, listener: ReplayListener): Znode {
    const { path } = change
    const parentPath = parentZnode(path)
    const parent = this.#beforeChange(parentPath)
    assert(!this.nodes.has(path), 'a znode is created once')
    const node = newNode(change, zxid, timeMs, change.kind === 'ephemeral' ? sessionId : 0)
    this.add(path, node)
    this.link(path)
    parent.creations++
    parent.childrenZxid = zxid
    listener.onEvent(EventType.created, path, node.acl)
    listener.onEvent(EventType.childrenChanged, parentPath, parent.acl)
    return node
  }

  #delete(path: string, zxid: number, listener: ReplayListener): void {
    const parentPath = parentZnode(path)
    const parent = this.#beforeChange(parentPath)
    const node = this.#beforeChange(path)
    this.nodes.delete(path)
    this.temporary.delete(path)
    parent.children?.delete(baseName(path))
    parent.childrenZxid = zxid
    this.deletedZxid = zxid
    this.sizeInBytes -= path.length + dataLength(node.data)
    this.#aclBytes -= aclBytes(node.acl)
    if (node.owner !== 0) {
      const owned = this.#ephemerals.get(node.owner)
      owned?.delete(path)
      if (owned?.size === 0) this.#ephemerals.delete(node.owner)
    }
    listener.onEvent(EventType.deleted, path, node.acl)
    listener.onEvent(EventType.childrenChanged, parentPath, parent.acl)
  }

  /** Returns a znode that is about to change, after passing its current state to any running capture. */
  #beforeChange(path: string): Znode {
    const node = this.nodes.get(path)
    assert(node !== undefined, 'a change names a znode that is there')
    const capture = this.#capture
    if (capture !== undefined && node.capturedBy !== capture.id) {
      node.capturedBy = capture.id
      capture.take(path, node)
    }
    return node
  }

  /** Starts a capture, or stops it if undefined. Znodes created afterwards are not captured. */
  capture(capture: Capture | undefined): void {
    this.#capture = capture
  }

  // ---- for the constructor, `replay` and the reading of a snapshot

  add(path: string, node: Znode): void {
    node.capturedBy = this.#capture?.id ?? 0
    this.nodes.set(path, node)
    this.sizeInBytes += path.length + dataLength(node.data)
    this.#aclBytes += aclBytes(node.acl)
    if (node.kind === 'container' || node.kind === 'ttl') this.temporary.add(path)
    if (node.owner === 0) return
    const owned = this.#ephemerals.get(node.owner)
    if (owned === undefined) this.#ephemerals.set(node.owner, new Set([path]))
    else owned.add(path)
  }

  /** Adds a znode to its parent's children. */
  link(path: string): void {
    const parent = this.nodes.get(parentZnode(path))
    assert(parent !== undefined, 'a znode has a parent')
    parent.children ??= new Set()
    parent.children.add(baseName(path))
  }
}

function newNode({ data, acl, kind, ttlMs }: CreateNode, zxid: number, timeMs: number, owner: number): Znode {
  return {
    data,
    acl,
    createdZxid: zxid,
    modifiedZxid: zxid,
    childrenZxid: zxid,
    createdMs: timeMs,
    modifiedMs: timeMs,
    version: 0,
    aclVersion: 0,
    creations: 0,
    kind,
    owner,
    ttlMs,
    children: undefined,
    capturedBy: 0
  }
}

const dataLength = (data: Buffer | null): number => data?.length ?? 0

export const aclBytes = (acl: readonly AclEntry[]): number =>
  acl === OPEN_ACL ? 0 : acl.reduce((sum, { id }) => sum + ACL_ENTRY_BYTES + id.length, 0)
