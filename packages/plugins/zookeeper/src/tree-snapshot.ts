// Converts the tree to and from snapshot records. A capture reads the tree in slices while the service keeps running. A
// znode that changes before it is reached is stored in its old state (copy-on-write), so the records reflect the state
// at the start of the capture.
import { assert, DecodeError } from '@odradek/base'
import { writeAcl } from './acl.ts'
import { type Capture, DataTree, type Znode } from './data-tree.ts'
import { JuteReader, JuteWriter } from './jute.ts'
import { copyBytes, readNodeKind, readSharedAcl, writeNodeKind } from './transactions.ts'

const RecordType = { header: 1, session: 2, node: 3 } as const

/** Limits a slice, because it becomes one batch in memory and a znode can hold a megabyte. */
const SLICE_BYTES = 4 * 1024 * 1024

export class TreeCapture implements Capture {
  readonly id: number
  readonly #tree: DataTree
  readonly #writer = new JuteWriter()
  readonly #walk: Iterator<[string, Znode]>
  /** Records that wait to be fetched by `next`. */
  #ready: Buffer[] = []

  /** `id` must be nonzero and differ from the previous capture's id. */
  constructor(tree: DataTree, id: number) {
    this.id = id
    this.#tree = tree
    this.#walk = tree.nodes.entries()
    this.#ready.push(this.#writer.int32(RecordType.header).int64(tree.lastZxid).int64(tree.lastSessionId).take())
    for (const [sessionId, { timeoutMs, password }] of tree.sessions)
      this.#ready.push(this.#writer.int32(RecordType.session).int64(sessionId).int32(timeoutMs).buffer(password).take())
    tree.capture(this)
  }

  take(path: string, node: Znode): void {
    this.#ready.push(encodeNode(this.#writer, path, node))
  }

  /** The next records, of about `count` znodes; undefined at the end. */
  next(count: number): Buffer[] | undefined {
    // Skip znodes that a change has already captured without counting them, because an empty result means the end.
    for (let bytes = 0; this.#ready.length < count && bytes < SLICE_BYTES;) {
      const step = this.#walk.next()
      if (step.done === true) break
      const [path, node] = step.value
      if (node.capturedBy === this.id) continue
      node.capturedBy = this.id
      this.take(path, node)
      bytes += node.data?.length ?? 0
    }
    const records = this.#ready
    this.#ready = []
    if (records.length > 0) return records
    this.end()
    return undefined
  }

  end(): void {
    this.#tree.capture(undefined)
  }
}

function encodeNode(writer: JuteWriter, path: string, node: Znode): Buffer {
  writer.int32(RecordType.node).text(path).buffer(node.data)
  writeAcl(writer, node.acl)
  writer
    .int64(node.createdZxid)
    .int64(node.modifiedZxid)
    .int64(node.childrenZxid)
    .int64(node.createdMs)
    .int64(node.modifiedMs)
  writer.int32(node.version).int32(node.aclVersion).int32(node.creations).int64(node.owner)
  writeNodeKind(writer, node.kind, node.ttlMs)
  return writer.take()
}

/** A capture's records may list the paths in any order. */
export function restoreTree(records: readonly Buffer[]): DataTree {
  const tree = new DataTree({ isEmpty: true })
  for (const record of records) {
    const reader = new JuteReader(record)
    const type = reader.int32()
    if (type === RecordType.node) tree.add(reader.path(), decodeNode(reader))
    else if (type === RecordType.session) {
      const sessionId = reader.int64()
      tree.sessions.set(sessionId, {
        timeoutMs: reader.int32(),
        password: copyBytes(reader.buffer()) ?? Buffer.alloc(0)
      })
    } else if (type === RecordType.header) {
      tree.lastZxid = reader.int64()
      tree.lastSessionId = reader.int64()
    } else throw new DecodeError(`a record of the unknown type ${type} in a snapshot`)
  }
  assert(tree.nodes.has('/'), 'a snapshot has the root')
  for (const path of tree.nodes.keys()) {
    if (path !== '/') tree.link(path)
  }
  return tree
}

function decodeNode(reader: JuteReader): Znode {
  const data = copyBytes(reader.buffer())
  const acl = readSharedAcl(reader)
  const [createdZxid, modifiedZxid, childrenZxid, createdMs, modifiedMs] = Array.from({ length: 5 }, () =>
    reader.int64()
  )
  const version = reader.int32()
  const aclVersion = reader.int32()
  const creations = reader.int32()
  const stamps = { createdZxid, modifiedZxid, childrenZxid, createdMs, modifiedMs, version, aclVersion, creations }
  return { data, acl, ...stamps, owner: reader.int64(), ...readNodeKind(reader), children: undefined, capturedBy: 0 }
}
