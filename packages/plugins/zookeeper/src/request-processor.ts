// Handles client requests. Reads are served directly from the tree. A write becomes a transaction, which is replayed
// and appended to the log. Responses and events are held until everything that they depend on is committed (`send`), so
// no client sees a change that a crash could undo.
import { DecodeError } from '@odradek/base'
import { digestIdentity, type Identity, isAllowed, SUPER_USER } from './acl.ts'
import {
  EventType,
  type EventTypeCode,
  OpCode,
  Permission,
  SYNC_CONNECTED,
  Xid,
  ZkError,
  type ZkErrorCode
} from './codes.ts'
import type { DataTree, Znode } from './data-tree.ts'
import { JuteReader, JuteWriter } from './jute.ts'
import { EventSteps, IDENTITIES_MAX, IDENTITY_LENGTH_MAX, MultiSteps } from './limits.ts'
import { prepareChange, prepareMulti, type Requester } from './prepare-change.ts'
import { handleRead, type Reading } from './read-requests.ts'
import { type Outcome, writeStat } from './responses.ts'
import type { Change, Transaction } from './transactions.ts'
import { TreeQuotas } from './tree-quotas.ts'
import { WatchTable } from './watch-table.ts'
import { readParts, readWriteRequest, type WriteRequest } from './write-requests.ts'

export interface Client {
  readonly sessionId: number
  readonly address: string
  identities: readonly Identity[]
  /** Sends a frame when the transaction `afterZxid` is committed, after all earlier frames. */
  send(frame: Buffer, afterZxid: number): void
  /** Closes the connection after the responses already sent. */
  finish(): void
  /** Closes the connection at once, and logs the reason. */
  abort(reason: string): void
}

export interface ProcessorOptions {
  readonly tree: DataTree
  /** Wall clock, ms. */
  readonly now: () => number
  readonly append: (transaction: Transaction) => void
  readonly committedZxid: () => number
  readonly hasExtendedTypes: boolean
  /** `user:hash` of the user with all permissions. */
  readonly superDigest: string | undefined
  /** Default for both: no limit. */
  readonly treeBytesMax?: number
  readonly multiReadBytesMax?: number
}

interface Request {
  readonly client: Client
  readonly xid: number
  readonly opCode: number
  readonly body: JuteReader
}

export class RequestProcessor {
  readonly watches = new WatchTable<Client>()
  readonly #options: ProcessorOptions
  readonly #tree: DataTree
  readonly #quotas = new TreeQuotas()
  readonly #responses = new JuteWriter()
  readonly #events = new JuteWriter()

  constructor(options: ProcessorOptions) {
    this.#options = options
    this.#tree = options.tree
  }

  /** Throws a DecodeError for a frame without a header. */
  process(client: Client, frame: Buffer): void {
    const body = new JuteReader(frame)
    const request: Request = { client, xid: body.int32(), opCode: body.int32(), body }
    try {
      this.#respond(request)
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      this.#responses.drop()
      this.#reply(request, { error: ZkError.marshallingError, afterZxid: 0 })
    }
  }

  #respond(request: Request): void {
    const { client, opCode, body } = request
    const outcome = handleRead(opCode, this.#reading(request))
    if (outcome !== undefined) {
      this.#reply(request, outcome)
      return
    }
    const write = readWriteRequest(opCode, body)
    if (write !== undefined) this.#write(request, write)
    else if (opCode === OpCode.multi) this.#handleMulti(request)
    else if (opCode === OpCode.multiRead) this.#handleMultiRead(request)
    else if (opCode === OpCode.auth) this.#authenticate(request)
    // Apache ZooKeeper without SASL gives the same empty token, and Java's client then reports AuthFailed.
    else if (opCode === OpCode.sasl)
      this.#reply(request, { error: ZkError.ok, afterZxid: 0, body: (writer) => writer.buffer(null) })
    else {
      const isClosing = opCode === OpCode.closeSession
      if (isClosing) this.closeSession(client.sessionId)
      this.#reply(request, { error: isClosing ? ZkError.ok : ZkError.unimplemented, afterZxid: this.#tree.lastZxid })
      client.finish()
    }
  }

  #reading({ client, body }: Request): Reading<Client> {
    const notify = (type: EventTypeCode, path: string): void =>
      client.send(this.#encodeEvent(type, path), this.#tree.lastZxid)
    return { tree: this.#tree, watches: this.watches, client, request: body, notify }
  }

  #reply({ client, xid }: Request, { error, afterZxid, body }: Outcome): void {
    const writer = this.#responses
    writer.beginFrame().int32(xid).int64(Math.max(afterZxid, this.#options.committedZxid())).int32(error)
    if (error === ZkError.ok) body?.(writer)
    client.send(writer.frame(), afterZxid)
  }

  // ---- writing

  #write(request: Request, write: WriteRequest): void {
    const { client, opCode } = request
    const change = prepareChange((path) => this.#tree.nodes.get(path), write, this.#requester(client))
    if (typeof change === 'number') {
      this.#reply(request, { error: change, afterZxid: this.#tree.lastZxid })
      return
    }
    let changed: Znode | undefined
    // A check changes nothing, so it needs no transaction.
    if (change.type !== 'check') {
      this.#commit(client, [change], (_, node) => {
        changed = node
      })
    }
    this.#reply(request, {
      error: ZkError.ok,
      afterZxid: this.#tree.lastZxid,
      body(writer) {
        if (change.type === 'create') writer.text(change.path)
        if (changed !== undefined && opCode !== OpCode.create) writeStat(writer, changed)
      }
    })
  }

  #handleMulti(request: Request): void {
    const { client, body } = request
    const parts = readParts(body, (opCode) => (opCode === OpCode.setAcl ? undefined : readWriteRequest(opCode, body)))
    const prepared = prepareMulti(this.#tree, parts, this.#requester(client))
    const writer = this.#responses
    // The header carries the zxid of the transaction that is about to be written.
    const zxid = this.#tree.lastZxid + (Array.isArray(prepared) && parts.length > 0 ? 1 : 0)
    writer.beginFrame().int32(request.xid).int64(zxid).int32(ZkError.ok)
    if (!Array.isArray(prepared)) {
      for (const error of prepared.errors) writeError(writer, error)
    } else if (prepared.length > 0) {
      let index = 0
      this.#commit(client, prepared, (change, node) => writeResult(writer, parts[index++], change, node))
    }
    writeHeader(writer, OpCode.error, true, -1)
    client.send(writer.frame(), this.#tree.lastZxid)
  }

  #requester({ identities, address }: Client): Requester {
    const { hasExtendedTypes, treeBytesMax = Number.POSITIVE_INFINITY } = this.#options
    const isTreeFull = !this.#quotas.hasRoom(address, treeBytesMax - this.#tree.memoryBytes)
    return { identities, hasExtendedTypes, isTreeFull }
  }

  #commit(
    { sessionId, address = '' }: { readonly sessionId: number; readonly address?: string },
    changes: readonly Change[],
    onChanged: (change: Change, node: Znode | undefined) => void = () => undefined
  ): void {
    const transaction = { zxid: this.#tree.lastZxid + 1, timeMs: this.#options.now(), sessionId, changes }
    let { memoryBytes } = this.#tree
    let steps: EventSteps | undefined
    this.#tree.replay(transaction, {
      onChanged: (change, node) => {
        if ('path' in change && node !== undefined)
          this.#quotas.onResized(change.path, address, this.#tree.memoryBytes - memoryBytes)
        memoryBytes = this.#tree.memoryBytes
        onChanged(change, node)
      },
      onEvent: (type, path, acl) => {
        if (type === EventType.deleted) this.#quotas.onDeleted(path)
        let event: Buffer | undefined
        for (const watcher of this.watches.take(type, path)) {
          steps ??= new EventSteps()
          event ??= this.#encodeEvent(type, path)
          if (!steps.add(watcher, acl.length)) this.#dropWatcher(watcher)
          else if (isAllowed(acl, Permission.read, watcher.identities)) watcher.send(event, transaction.zxid)
        }
      }
    })
    this.#options.append(transaction)
  }

  #dropWatcher(watcher: Client): void {
    this.watches.removeAll(watcher)
    watcher.abort('one transaction causes too many events for its watches')
  }

  #encodeEvent(type: EventTypeCode, path: string): Buffer {
    const writer = this.#events.beginFrame().int32(Xid.notification).int64(-1).int32(ZkError.ok)
    return writer.int32(type).int32(SYNC_CONNECTED).text(path).frame()
  }

  // ---- several reads in one request

  #handleMultiRead(request: Request): void {
    const { multiReadBytesMax = Number.POSITIVE_INFINITY } = this.#options
    const reading = { ...this.#reading(request), steps: new MultiSteps() }
    const outcomes = readParts(request.body, (opCode) => {
      if (opCode !== OpCode.getData && opCode !== OpCode.getChildren) return undefined
      reading.steps.addPart()
      return { opCode, outcome: handleRead(opCode, reading) as Outcome }
    })
    this.#reply(request, {
      error: ZkError.ok,
      afterZxid: outcomes.reduce((zxid, { outcome }) => Math.max(zxid, outcome.afterZxid), 0),
      body(writer) {
        for (const { opCode, outcome } of outcomes) {
          if (writer.length > multiReadBytesMax) throw new DecodeError('the response to a multi is too large')
          if (outcome.error !== ZkError.ok) writeError(writer, outcome.error)
          else {
            writeHeader(writer, opCode, false, 0)
            outcome.body?.(writer)
          }
        }
        writeHeader(writer, OpCode.error, true, -1)
      }
    })
  }

  // ---- identities and sessions

  #authenticate(request: Request): void {
    const { client, body } = request
    body.int32()
    const scheme = body.path()
    const credentials = body.buffer()?.toString() ?? ''
    // Every client already has the `ip` identity of its address.
    let isAccepted = scheme === 'digest' || scheme === 'ip'
    if (scheme === 'digest') {
      const identity = digestIdentity(credentials)
      const added = identity.id === this.#options.superDigest ? [SUPER_USER, identity] : [identity]
      const isNew = ({ scheme, id }: Identity): boolean =>
        !client.identities.some((own) => own.scheme === scheme && own.id === id)
      const identities = [...added.filter(isNew), ...client.identities]
      isAccepted = identities.length <= IDENTITIES_MAX && identity.id.length <= IDENTITY_LENGTH_MAX
      if (isAccepted) client.identities = identities
    }
    this.#reply(request, { error: isAccepted ? ZkError.ok : ZkError.authFailed, afterZxid: 0 })
    if (!isAccepted) client.finish()
  }

  /**
   * Returns the id of the new session. Ids increase with the clock, so that a client from before the data was wiped
   * cannot attach to a new session.
   */
  createSession(timeoutMs: number, password: Buffer): number {
    const sessionId = Math.max(this.#tree.lastSessionId + 1, this.#options.now() * 1024)
    this.#commit({ sessionId }, [{ type: 'createSession', timeoutMs, password }])
    return sessionId
  }

  /** Closes a session and deletes its ephemeral znodes. Does nothing if it is already closed. */
  closeSession(sessionId: number): void {
    if (this.#tree.sessions.has(sessionId)) this.#commit({ sessionId }, [{ type: 'closeSession' }])
  }

  /** Deletes containers whose last child was deleted, and znodes whose TTL has expired. */
  deleteExpiredZnodes(): void {
    const now = this.#options.now()
    for (const path of this.#tree.temporary) {
      const node = this.#tree.nodes.get(path) as Znode
      if ((node.children?.size ?? 0) > 0) continue
      const isAbandoned = node.kind === 'container' ? node.creations > 0 : now - node.modifiedMs > node.ttlMs
      if (isAbandoned) this.#commit({ sessionId: 0 }, [{ type: 'delete', path }])
    }
  }
}

// ---- the results of a multi

function writeHeader(writer: JuteWriter, type: number, isDone: boolean, error: number): void {
  writer.int32(type).bool(isDone).int32(error)
}

function writeError(writer: JuteWriter, error: ZkErrorCode): void {
  writeHeader(writer, OpCode.error, false, error)
  writer.int32(error)
}

function writeResult(writer: JuteWriter, part: WriteRequest, change: Change, node: Znode | undefined): void {
  const hasStat = part.type === 'create' && part.opCode !== OpCode.create
  const opCodes = {
    create: hasStat ? OpCode.create2 : OpCode.create,
    delete: OpCode.delete,
    setData: OpCode.setData,
    setAcl: OpCode.setAcl
  }
  writeHeader(writer, part.type === 'check' ? OpCode.check : opCodes[part.type], false, 0)
  if (change.type === 'create') writer.text(change.path)
  if (node !== undefined && (hasStat || part.type === 'setData')) writeStat(writer, node)
}
