// Handles read requests and watch requests, synchronously from memory.
import type { Identity } from './acl.ts'
import { isAllowed, writeAcl } from './acl.ts'
import { EventType, type EventTypeCode, OpCode, Permission, ZkError, type ZkErrorCode } from './codes.ts'
import type { DataTree, Znode } from './data-tree.ts'
import type { JuteReader } from './jute.ts'
import type { MultiSteps } from './limits.ts'
import { type Outcome, writeStat } from './responses.ts'
import { WATCH_KINDS, type WatchKind, type WatchTable } from './watch-table.ts'

/** The part of a client that requests use. */
export interface Reader {
  readonly sessionId: number
  readonly identities: readonly Identity[]
}

export interface Reading<C extends Reader> {
  readonly tree: DataTree
  readonly watches: WatchTable<C>
  readonly client: C
  readonly request: JuteReader
  /** Only set for the operations of a multi. */
  readonly steps?: MultiSteps
  /** Sends an event that the client missed while it was disconnected. */
  readonly notify: (type: EventTypeCode, path: string) => void
}

type Read = <C extends Reader>(reading: Reading<C>) => Outcome

/** Undefined for other operations. */
export function handleRead<C extends Reader>(opCode: number, reading: Reading<C>): Outcome | undefined {
  return reads[opCode]?.(reading)
}

/** Clients may use an empty path for the root. */
const nodeAt = (tree: DataTree, path: string): Znode | undefined => tree.nodes.get(path === '' ? '/' : path)

/** The last transaction on which a read of `node` depends. */
function lastChange(tree: DataTree, node: Znode | undefined): number {
  if (node === undefined) return tree.deletedZxid
  return Math.max(node.createdZxid, node.modifiedZxid, node.childrenZxid, tree.aclZxid)
}

/** Returns the znode, or an error outcome if it is missing or access is denied. */
function findReadable<C extends Reader>(
  { tree, client, steps }: Reading<C>,
  path: string,
  permission: number = Permission.read
): Znode | Outcome {
  const node = nodeAt(tree, path)
  const afterZxid = lastChange(tree, node)
  if (node === undefined) return { error: ZkError.noNode, afterZxid }
  steps?.add(node.acl.length)
  return isAllowed(node.acl, permission, client.identities) ? node : { error: ZkError.noAuth, afterZxid }
}

const readExists: Read = (reading) => {
  const { tree, watches, client, request } = reading
  const path = request.path()
  const isWatched = request.bool()
  if (path.includes('\0')) return { error: ZkError.badArguments, afterZxid: 0 }
  const found = findReadable(reading, path)
  if ('error' in found && found.error !== ZkError.noNode) return found
  if (isWatched) watches.add('data', path, client)
  if ('error' in found) return found
  return { error: ZkError.ok, afterZxid: lastChange(tree, found), body: (writer) => writeStat(writer, found) }
}

const readData: Read = (reading) => {
  const { tree, watches, client, request } = reading
  const path = request.path()
  const isWatched = request.bool()
  const found = findReadable(reading, path)
  if ('error' in found) return found
  if (isWatched) watches.add('data', path, client)
  return {
    error: ZkError.ok,
    afterZxid: lastChange(tree, found),
    body: (writer) => writeStat(writer.buffer(found.data), found)
  }
}

const readChildren =
  (hasStat: boolean): Read =>
  (reading) => {
    const { tree, watches, client, request } = reading
    const path = request.path()
    const isWatched = request.bool()
    const found = findReadable(reading, path)
    if ('error' in found) return found
    if (isWatched) watches.add('children', path, client)
    return {
      error: ZkError.ok,
      afterZxid: lastChange(tree, found),
      body(writer) {
        writer.int32(found.children?.size ?? 0)
        for (const name of found.children ?? []) writer.text(name)
        if (hasStat) writeStat(writer, found)
      }
    }
  }

/** Only clients that may change the ACL see the password hashes. */
const readAcl: Read = (reading) => {
  const { tree, client, request } = reading
  const found = findReadable(reading, request.path(), Permission.read | Permission.admin)
  if ('error' in found) return found
  const isAdmin = isAllowed(found.acl, Permission.admin, client.identities)
  const acl = isAdmin
    ? found.acl
    : found.acl.map((entry) => (entry.scheme === 'digest' ? { ...entry, id: entry.id.replace(/:.*/s, ':x') } : entry))
  return {
    error: ZkError.ok,
    afterZxid: lastChange(tree, found),
    body(writer) {
      writeAcl(writer, acl)
      writeStat(writer, found)
    }
  }
}

const countDescendants: Read = (reading) => {
  const { tree, request } = reading
  const path = request.path()
  const found = findReadable(reading, path)
  if ('error' in found) return found
  const count = path === '/' || path === '' ? tree.nodes.size - 1 : descendants(tree, path, found)
  return { error: ZkError.ok, afterZxid: tree.lastZxid, body: (writer) => writer.int32(count) }
}

function descendants(tree: DataTree, path: string, node: Znode): number {
  let count = 0
  const open: [string, Znode][] = [[path, node]]
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const [above, { children }] = next
    for (const name of children ?? []) {
      const below = `${above}/${name}`
      open.push([below, tree.nodes.get(below) as Znode])
      count++
    }
  }
  return count
}

const readEphemerals: Read = ({ tree, client, request }) => {
  const prefix = request.path().trim()
  const all = [...tree.sessionEphemerals(client.sessionId)]
  const paths = prefix === '' || prefix === '/' ? all : all.filter((path) => path.startsWith(prefix))
  return {
    error: ZkError.ok,
    afterZxid: tree.lastZxid,
    body: (writer) => writer.list(paths, (path) => writer.text(path))
  }
}

const readIdentities: Read = ({ client }) => ({
  error: ZkError.ok,
  afterZxid: 0,
  body: (writer) =>
    writer.list(client.identities, ({ scheme, id }) =>
      writer.text(scheme).text(scheme === 'digest' ? id.replace(/:.*/s, '') : id)
    )
})

const sync: Read = ({ tree, request }) => {
  const path = request.path()
  return { error: ZkError.ok, afterZxid: tree.lastZxid, body: (writer) => writer.text(path) }
}

// ---- watches

const addWatch: Read = ({ watches, client, request }) => {
  const path = request.path()
  const mode = request.int32()
  if (mode !== 0 && mode !== 1) return { error: ZkError.marshallingError, afterZxid: 0 }
  watches.add(mode === 0 ? 'persistent' : 'recursive', path, client)
  return { error: ZkError.ok, afterZxid: 0, body: (writer) => writer.int32(0) }
}

/** By the watcher type in the request: 1 children, 2 data, 3 any. ZooKeeper 3.9 clients also send 4 and 5. */
const requestedKinds: Readonly<Record<number, readonly WatchKind[]>> = {
  1: ['children'],
  2: ['data'],
  3: WATCH_KINDS,
  4: ['persistent'],
  5: ['recursive']
}

const endWatch =
  (isRemoved: boolean): Read =>
  ({ watches, client, request }) => {
    const path = request.path()
    const kinds = requestedKinds[request.int32()]
    if (kinds === undefined) return { error: ZkError.marshallingError, afterZxid: 0 }
    const found = kinds.filter((kind) =>
      isRemoved ? watches.remove(kind, path, client) : watches.has(kind, path, client)
    )
    return { error: found.length > 0 ? ZkError.ok : ZkError.noWatcher, afterZxid: 0 }
  }

/** A reconnected client re-registers its watches. Watches that missed an event fire immediately. */
const resetWatches =
  (hasPersistent: boolean): Read =>
  ({ tree, watches, client, request, notify }) => {
    const sinceZxid = request.int64()
    const readPaths = (): string[] => request.list(() => request.path())
    const data = readPaths()
    const exists = readPaths()
    const children = readPaths()
    const [persistent, recursive] = hasPersistent ? [readPaths(), readPaths()] : [[], []]
    for (const path of data) {
      const node = nodeAt(tree, path)
      if (node === undefined) notify(EventType.deleted, path)
      else if (node.modifiedZxid > sinceZxid) notify(EventType.dataChanged, path)
      else watches.add('data', path, client)
    }
    for (const path of exists) {
      if (nodeAt(tree, path) !== undefined) notify(EventType.created, path)
      else watches.add('data', path, client)
    }
    for (const path of children) {
      const node = nodeAt(tree, path)
      if (node === undefined) notify(EventType.deleted, path)
      else if (node.childrenZxid > sinceZxid) notify(EventType.childrenChanged, path)
      else watches.add('children', path, client)
    }
    for (const path of persistent) watches.add('persistent', path, client)
    for (const path of recursive) watches.add('recursive', path, client)
    return { error: ZkError.ok, afterZxid: tree.lastZxid }
  }

const refuse = (error: ZkErrorCode): Read => {
  const outcome: Outcome = { error, afterZxid: 0 }
  return () => outcome
}

const reads: Readonly<Record<number, Read>> = {
  [OpCode.exists]: readExists,
  [OpCode.getData]: readData,
  [OpCode.getAcl]: readAcl,
  [OpCode.getChildren]: readChildren(false),
  [OpCode.getChildren2]: readChildren(true),
  [OpCode.getAllChildrenNumber]: countDescendants,
  [OpCode.getEphemerals]: readEphemerals,
  [OpCode.whoAmI]: readIdentities,
  [OpCode.sync]: sync,
  [OpCode.addWatch]: addWatch,
  [OpCode.checkWatches]: endWatch(false),
  [OpCode.removeWatches]: endWatch(true),
  [OpCode.setWatches]: resetWatches(false),
  [OpCode.setWatches2]: resetWatches(true),
  [OpCode.ping]: refuse(ZkError.ok),
  [OpCode.reconfig]: refuse(ZkError.reconfigDisabled)
}
