// A client for any ZooKeeper server, used by brokers and commands. It has one session on one connection, and does not
// reconnect: after a connection loss, its owner creates a new client.
import { DecodeError, errorText, OdradekError } from '@odradek/base'
import { FrameReader } from '@odradek/transport/frame-reader'
import type { Socket, TimerHandle, World } from '@odradek/world'
import { type AclEntry, type Identity, OPEN_ACL, readAcl, writeAcl } from './acl.ts'
import { CreateFlag, OpCode, Xid, ZkError } from './codes.ts'
import { JuteReader, JuteWriter } from './jute.ts'
import { isValidPath } from './znode-path.ts'

export type { AclEntry, Identity } from './acl.ts'
export { CreateFlag, EventType, OpCode, Permission, ZkError } from './codes.ts'
export { JuteReader, JuteWriter } from './jute.ts'

export interface Stat {
  readonly createdZxid: number
  readonly modifiedZxid: number
  readonly createdMs: number
  readonly modifiedMs: number
  readonly version: number
  readonly childrenVersion: number
  readonly aclVersion: number
  readonly owner: number
  /** `owner` at full precision, because Apache ZooKeeper's session ids exceed 2^53. */
  readonly exactOwner: bigint
  readonly dataLength: number
  readonly childCount: number
  readonly childrenZxid: number
}

/** `type` is one of {@link EventType}. */
export interface WatchEvent {
  readonly type: number
  readonly path: string
}

export interface ClientOptions {
  readonly world: Pick<World, 'network' | 'timers'>
  /** `host:port,host:port/path`. The first server that responds is used, and `/path` is the chroot. */
  readonly servers: string
  readonly timeoutMs?: number
  readonly onEvent?: (event: WatchEvent) => void
  /** Called when a connection attempt fails, or when the connection is lost unexpectedly. */
  readonly onLost?: () => void
  /** An existing session to resume. */
  readonly session?: { readonly id: number; readonly password: Buffer }
}

/** The server has rejected a request. `errorCode` is one of {@link ZkError}. */
export class ZooKeeperError extends OdradekError {
  readonly errorCode: number
  readonly path: string
  constructor(errorCode: number, path: string) {
    const name = Object.entries(ZkError).find(([, code]) => code === errorCode)?.[0] ?? `error ${errorCode}`
    super('ZOOKEEPER_REFUSED', `ZooKeeper returned ${name}${path === '' ? '' : ` for ${path}`}.`)
    this.errorCode = errorCode
    this.path = path
  }
}

/** One operation of a multi. `flags` is one of {@link CreateFlag}. Without `version`, any version matches. */
export interface Change {
  readonly type: 'create' | 'setData' | 'delete' | 'check'
  readonly path: string
  readonly data?: Buffer | null
  readonly flags?: number
  readonly version?: number
}

interface Pending {
  readonly path: string
  readonly resolve: (body: JuteReader) => void
  readonly reject: (error: Error) => void
}

/** Far larger than the request limit, because a znode can have many children. */
const RESPONSE_BYTES_MAX = 256 * 1024 * 1024
const CONNECT_TIMEOUT_MS = 10_000
/** A connection counts as lost when this many pings in a row have no response. */
const SILENT_PINGS_MAX = 2

/** Splits `host:port,host:port/path`; `root` is empty without a path. Throws CONFIG_INVALID. */
export function parseServers(servers: string): { addresses: { host: string; port: number }[]; root: string } {
  const [list] = servers.split('/')
  const root = servers.slice(list.length).replace(/\/+$/, '')
  const entries = list.split(',').filter((entry) => entry.trim() !== '')
  const addresses = entries.map((entry) => {
    const [, host = '', port = 2181] = /^\[?(.*?)\]?(?::(\d+))?$/.exec(entry.trim()) ?? []
    return { host, port: Number(port) }
  })
  const areValid =
    addresses.length > 0 &&
    addresses.every(({ host, port }) => /^([\w.-]*|[\da-f:.]+(%\w+)?)$/i.test(host) && port <= 65_535)
  // Reject a path that contains another address: repeating the chroot after each server would hide all servers but the
  // first.
  if (areValid && (root === '' || isValidPath(root)) && !/,.*:\d/.test(root)) return { addresses, root }
  throw new OdradekError(
    'CONFIG_INVALID',
    `"${servers}" is not a ZooKeeper address: use HOST:PORT,HOST:PORT with one /CHROOT at most, at the end.`
  )
}

export class ZooKeeperClient {
  readonly #options: ClientOptions
  readonly #root: string
  readonly #writer = new JuteWriter()
  readonly #reader = new FrameReader(() => RESPONSE_BYTES_MAX)
  readonly #pending: Pending[] = []
  readonly #socket: Socket
  #pinging: TimerHandle | undefined
  #xid = 0
  #silentPings = 0
  #onConnectResponse: { resolve: () => void; reject: (error: Error) => void } | undefined
  #isClosed = false
  session: { readonly id: number; readonly password: Buffer } = { id: 0, password: Buffer.alloc(16) }
  timeoutMs = 0

  static async connect(options: ClientOptions): Promise<ZooKeeperClient> {
    const { addresses, root } = parseServers(options.servers)
    let failure: unknown
    for (const { host, port } of addresses) {
      let client: ZooKeeperClient | undefined
      try {
        const socket = await options.world.network.connect({ host, port, timeoutMs: CONNECT_TIMEOUT_MS })
        client = new ZooKeeperClient(options, root, socket)
        await client.#beginSession()
        return client
      } catch (error) {
        if (client === undefined) options.onLost?.()
        else client.#onConnectionLost()
        failure = error
      }
    }
    const reason = errorText(failure)
    throw new OdradekError('CONNECTION_FAILED', `No ZooKeeper server is responding at ${options.servers}: ${reason}`, {
      cause: failure,
      retriable: true
    })
  }

  private constructor(options: ClientOptions, root: string, socket: Socket) {
    this.#options = options
    this.#socket = socket
    this.#root = root
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  async #beginSession(): Promise<void> {
    const { world, timeoutMs = 30_000, session } = this.#options
    const welcome = new Promise<void>((resolve, reject) => {
      this.#onConnectResponse = { resolve, reject }
    })
    this.#socket.setHandlers({
      onData: (chunk) => this.#onData(chunk),
      onDrain: () => undefined,
      onEnd: () => undefined,
      onClose: () => this.#onConnectionLost()
    })
    const request = this.#writer.beginFrame().int32(0).int64(0).int32(timeoutMs)
    request
      .int64(session?.id ?? 0)
      .buffer(session?.password ?? Buffer.alloc(16))
      .bool(false)
    this.#socket.write([request.frame()])
    const deadline = world.timers.schedule(CONNECT_TIMEOUT_MS, () => this.#socket.destroy())
    await welcome.finally(() => deadline.cancel())
    this.#ping()
  }

  #onData(chunk: Buffer): void {
    this.#silentPings = 0
    this.#reader.push(chunk)
    try {
      for (let frame = this.#reader.next(); frame !== undefined; frame = this.#reader.next())
        this.#onFrame(new JuteReader(frame))
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      this.#onConnectResponse?.reject(new OdradekError('ZOOKEEPER_REFUSED', 'The server speaks another protocol.'))
      this.#socket.destroy()
    }
  }

  #onFrame(frame: JuteReader): void {
    if (this.#onConnectResponse !== undefined) {
      frame.int32()
      this.timeoutMs = frame.int32()
      this.session = { id: frame.int64(), password: frame.buffer() ?? Buffer.alloc(0) }
      if (this.session.id === 0)
        this.#onConnectResponse.reject(new OdradekError('ZOOKEEPER_REFUSED', 'The session has expired.'))
      else this.#onConnectResponse.resolve()
      this.#onConnectResponse = undefined
      return
    }
    const xid = frame.int32()
    frame.int64()
    const errorCode = frame.int32()
    if (xid === Xid.ping) return
    if (xid === Xid.notification) {
      const type = frame.int32()
      frame.int32()
      this.#options.onEvent?.({ type, path: this.#stripChroot(frame.path()) })
      return
    }
    const pending = this.#pending.shift()
    if (errorCode === ZkError.ok) pending?.resolve(frame)
    else pending?.reject(new ZooKeeperError(errorCode, pending.path))
  }

  #ping(): void {
    this.#pinging = this.#options.world.timers.schedule(this.timeoutMs / 3, () => {
      if (this.#silentPings++ === SILENT_PINGS_MAX) return this.#socket.destroy()
      this.#socket.write([this.#writer.beginFrame().int32(Xid.ping).int32(OpCode.ping).frame()])
      this.#ping()
    })
  }

  #onConnectionLost(): void {
    const wasClosed = this.#isClosed
    this.#isClosed = true
    this.#pinging?.cancel()
    const lost = (path: string): Error => new ZooKeeperError(ZkError.connectionLoss, path)
    this.#onConnectResponse?.reject(lost(''))
    this.#onConnectResponse = undefined
    for (const { path, reject } of this.#pending.splice(0)) reject(lost(path))
    if (!wasClosed) this.#options.onLost?.()
  }

  /** Resolves to the response body. `path` is only used in errors. */
  request(opCode: number, path: string, write: (writer: JuteWriter) => void = () => undefined): Promise<JuteReader> {
    if (this.#isClosed) return Promise.reject(new ZooKeeperError(ZkError.connectionLoss, path))
    const writer = this.#writer
      .beginFrame()
      .int32(opCode === OpCode.auth ? Xid.auth : ++this.#xid)
      .int32(opCode)
    write(writer)
    const response = new Promise<JuteReader>((resolve, reject) => this.#pending.push({ path, resolve, reject }))
    this.#socket.write([writer.frame()])
    return response
  }

  /** Prefixes the path with the chroot. */
  #path(path: string): string {
    return this.#root === '' ? path : path === '/' ? this.#root : this.#root + path
  }

  #stripChroot(path: string): string {
    return this.#root !== '' && path.startsWith(this.#root) ? path.slice(this.#root.length) || '/' : path
  }

  // ---- operations

  async getData(path: string, { watch = false } = {}): Promise<{ data: Buffer | null; stat: Stat }> {
    const response = await this.request(OpCode.getData, path, (writer) => writer.text(this.#path(path)).bool(watch))
    return { data: response.buffer(), stat: readStat(response) }
  }

  /** Undefined for a missing znode. */
  async exists(path: string, { watch = false } = {}): Promise<Stat | undefined> {
    try {
      return readStat(await this.request(OpCode.exists, path, (writer) => writer.text(this.#path(path)).bool(watch)))
    } catch (error) {
      if (error instanceof ZooKeeperError && error.errorCode === ZkError.noNode) return undefined
      throw error
    }
  }

  /** Names, sorted. */
  async getChildren(path: string, { watch = false } = {}): Promise<{ children: string[]; stat: Stat }> {
    const response = await this.request(OpCode.getChildren2, path, (writer) =>
      writer.text(this.#path(path)).bool(watch)
    )
    return { children: response.list(() => response.path()).sort(), stat: readStat(response) }
  }

  /** Returns the path of the new znode. `flags` is one of {@link CreateFlag}. */
  async create(
    path: string,
    data: Buffer | null,
    { flags = CreateFlag.persistent as number, acl = OPEN_ACL as readonly AclEntry[], ttlMs = -1 } = {}
  ): Promise<string> {
    const opCode =
      ttlMs >= 0 ? OpCode.createTtl : flags === CreateFlag.container ? OpCode.createContainer : OpCode.create
    const response = await this.request(opCode, path, (writer) => {
      writer.text(this.#path(path)).buffer(data)
      writeAcl(writer, acl)
      writer.int32(flags)
      if (ttlMs >= 0) writer.int64(ttlMs)
    })
    return this.#stripChroot(response.path())
  }

  async setData(path: string, data: Buffer | null, version = -1): Promise<Stat> {
    return readStat(
      await this.request(OpCode.setData, path, (writer) => writer.text(this.#path(path)).buffer(data).int32(version))
    )
  }

  async delete(path: string, version = -1): Promise<void> {
    await this.request(OpCode.delete, path, (writer) => writer.text(this.#path(path)).int32(version))
  }

  /** Applies the changes atomically. Rejects with the error of the change that failed. */
  async multi(changes: readonly Change[]): Promise<void> {
    const response = await this.request(OpCode.multi, '', (writer) => {
      for (const { type, path, data = null, flags = CreateFlag.persistent, version = -1 } of changes) {
        writer.int32(OpCode[type]).bool(false).int32(-1).text(this.#path(path))
        if (type === 'create' || type === 'setData') writer.buffer(data)
        if (type === 'create') writeAcl(writer, OPEN_ACL)
        writer.int32(type === 'create' ? flags : version)
      }
      writer.int32(-1).bool(true).int32(-1)
    })
    // All results of a failed multi are errors, with the code 0 before the change that failed.
    for (const { path } of changes) {
      if (response.int32() !== OpCode.error) return
      response.bool()
      response.int32()
      const errorCode = response.int32()
      if (errorCode !== ZkError.ok) throw new ZooKeeperError(errorCode, path)
    }
  }

  async getAcl(path: string): Promise<{ acl: AclEntry[]; stat: Stat }> {
    const response = await this.request(OpCode.getAcl, path, (writer) => writer.text(this.#path(path)))
    return { acl: readAcl(response), stat: readStat(response) }
  }

  async setAcl(path: string, acl: readonly AclEntry[], version = -1): Promise<Stat> {
    const response = await this.request(OpCode.setAcl, path, (writer) => {
      writer.text(this.#path(path))
      writeAcl(writer, acl)
      writer.int32(version)
    })
    return readStat(response)
  }

  async sync(path: string): Promise<void> {
    await this.request(OpCode.sync, path, (writer) => writer.text(this.#path(path)))
  }

  async addWatch(path: string, { isRecursive = false } = {}): Promise<void> {
    await this.request(OpCode.addWatch, path, (writer) => writer.text(this.#path(path)).int32(isRecursive ? 1 : 0))
  }

  /** `kind` is 1 for child watches, 2 for data watches, or 3 for any. */
  async removeWatches(path: string, kind = 3): Promise<void> {
    await this.request(OpCode.removeWatches, path, (writer) => writer.text(this.#path(path)).int32(kind))
  }

  async countDescendants(path: string): Promise<number> {
    return (await this.request(OpCode.getAllChildrenNumber, path, (writer) => writer.text(this.#path(path)))).int32()
  }

  async getEphemerals(prefix = '/'): Promise<string[]> {
    const response = await this.request(OpCode.getEphemerals, prefix, (writer) => writer.text(this.#path(prefix)))
    return response.list(() => this.#stripChroot(response.path()))
  }

  async whoAmI(): Promise<Identity[]> {
    const response = await this.request(OpCode.whoAmI, '')
    return response.list(() => ({ scheme: response.path(), id: response.path() }))
  }

  /** For `digest` the credentials are `user:password`. */
  async addAuth(scheme: string, credentials: string): Promise<void> {
    await this.request(OpCode.auth, '', (writer) => writer.int32(0).text(scheme).buffer(Buffer.from(credentials)))
  }

  /** Closes the session, which deletes its ephemeral znodes. */
  async close(): Promise<void> {
    if (this.#isClosed) return
    const ended = this.request(OpCode.closeSession, '').catch(() => undefined)
    this.#isClosed = true
    await ended
    this.#pinging?.cancel()
    this.#socket.end()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Disconnects without closing the session, like a client that crashes. */
  abandon(): void {
    this.#isClosed = true
    this.#pinging?.cancel()
    this.#socket.destroy()
  }
}

export function readStat(reader: JuteReader): Stat {
  const createdZxid = reader.int64()
  const modifiedZxid = reader.int64()
  const createdMs = reader.int64()
  const modifiedMs = reader.int64()
  const version = reader.int32()
  const childrenVersion = reader.int32()
  const aclVersion = reader.int32()
  const exactOwner = reader.exactInt64()
  const dataLength = reader.int32()
  const childCount = reader.int32()
  const childrenZxid = reader.int64()
  const versions = { version, childrenVersion, aclVersion }
  return {
    createdZxid,
    modifiedZxid,
    createdMs,
    modifiedMs,
    ...versions,
    owner: Number(exactOwner),
    exactOwner,
    dataLength,
    childCount,
    childrenZxid
  }
}
