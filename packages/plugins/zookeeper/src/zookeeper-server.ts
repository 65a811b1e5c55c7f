// An in-process ZooKeeper server: the listener and its connections, the sessions, and the state machine behind them. In
// an ensemble, the leader serves all clients, and the other servers relay their connections to it.
import { timingSafeEqual } from 'node:crypto'
import { fileText, OdradekError } from '@odradek/base'
import { RateLimitedLog } from '@odradek/transport/rate-limited-log'
import type { Listener, Socket, TimerHandle, World } from '@odradek/world'
import { ClientConnection, type ConnectionOwner } from './client-connection.ts'
import { isFourLetterWord, runFourLetterWord } from './four-letter-words.ts'
import { JuteReader, JuteWriter } from './jute.ts'
import { ALL_UNREAD_BYTES_MAX, heapBytes, MULTI_READ_FACTOR, SESSIONS_PER_ADDRESS_MAX } from './limits.ts'
import { listenForQuorum } from './quorum-listener.ts'
import { listenForRelays, relayToLeader } from './relay.ts'
import { type Client, RequestProcessor } from './request-processor.ts'
import { SessionTracker } from './session-tracker.ts'
import type { Member, ServiceSettings } from './settings.ts'
import { type LoadedLog, type LogListener, TransactionLog } from './transaction-log.ts'
import { WatchTable } from './watch-table.ts'

const LOGGER = 'org.apache.zookeeper.server.ZooKeeperServer'
/** The folder of this service in `dataDir`. */
const FOLDER = 'odradek'
/** The file in `dataDir` that records the `dataLogDir` of the last startup. */
const LAST_DATA_LOG_DIR = 'odradek.dataLogDir'
/** The file that marks a transaction log written by a standalone server. */
const STANDALONE = `${FOLDER}/standalone`
/** A connection without a session is closed after this time. */
const HANDSHAKE_MS = 10_000
/** The memory limit for all watches together. */
const WATCH_BYTES_MAX = 512 * 1024 * 1024
/** Fractions of the heap limit. */
const WATCH_SHARE = 1 / 8
const TREE_SHARE = 1 / 3
/** The unread bytes of all connections are summed after this many bytes were sent. */
const UNREAD_CHECK_BYTES = 8 * 1024 * 1024
/** How long the last transactions may take to reach the disk when the service stops. */
const SHUTDOWN_FLUSH_MS = 5_000

export interface ZooKeeperServerOptions {
  readonly world: World
  readonly settings: ServiceSettings
  /** The lines for the four-letter word `envi`. */
  readonly environment?: () => readonly (readonly [string, string])[]
  readonly watchBytesMax?: number
}

export class ZooKeeperServer implements ConnectionOwner, LogListener {
  readonly settings: ServiceSettings
  readonly log: TransactionLog
  readonly connections = new Set<ClientConnection>()
  readonly startedMs: number
  readonly environment: () => readonly (readonly [string, string])[]
  /** The accumulated statistics of closed connections. */
  readonly past = { received: 0, sent: 0, latencySumMs: 0, latencyMaxMs: 0 }
  readonly #world: World
  readonly #rateLimitedLog: RateLimitedLog
  /** Both exist only while this server leads. */
  #processor: RequestProcessor | undefined
  #sessions: SessionTracker | undefined
  /** This server's entry in the ensemble. Undefined for a standalone service. */
  readonly #own: Member | undefined
  /** The current connection of each session. */
  readonly #connectionBySession = new Map<number, ClientConnection>()
  readonly #perAddress = new Map<string, number>()
  /** The sessions that were created under this leader, until their timeout has passed. */
  readonly #sessionAddresses = new Map<number, string>()
  readonly #sessionCounts = new Map<string, number>()
  #uncheckedBytes = 0
  readonly #writer = new JuteWriter()
  readonly #watchBytesMax: number
  readonly #dirty: ClientConnection[] = []
  readonly #waiting = new Set<ClientConnection>()
  #listener: Listener | undefined
  readonly #ensembleListeners: Listener[] = []
  #onFirstActive: (() => void) | undefined
  #sweep: TimerHandle | undefined
  #containerCheck: TimerHandle | undefined
  #isStopping = false

  /** Resolves when clients are served; in an ensemble, when they can connect and wait for a leader. */
  static async start(options: ZooKeeperServerOptions): Promise<ZooKeeperServer> {
    const { world, settings } = options
    for (const warning of settings.warnings) world.logger.log('WARN', LOGGER, warning)
    await refuseForeignData(world, settings)
    await trackDataLogDir(world, settings)
    await rejectStandaloneData(world, settings)
    const own = await ownMember(world, settings)
    const server = new ZooKeeperServer(options, own, await loadLog(world, settings, own))
    await server.#listen()
    return server
  }

  private constructor(
    {
      world,
      settings,
      environment = () => [],
      watchBytesMax = Math.min(WATCH_BYTES_MAX, Math.floor(heapBytes() * WATCH_SHARE))
    }: ZooKeeperServerOptions,
    own: Member | undefined,
    loaded: LoadedLog
  ) {
    this.#world = world
    this.settings = settings
    this.environment = environment
    this.#own = own
    this.#watchBytesMax = watchBytesMax
    this.startedMs = world.clock.monotonicMs()
    this.#rateLimitedLog = new RateLimitedLog(world, LOGGER)
    this.log = new TransactionLog(loaded, this)
  }

  async #listen(): Promise<void> {
    const { settings } = this
    const world = this.#world
    const active = new Promise<void>((resolve) => {
      this.#onFirstActive = resolve
    })
    try {
      if (this.#own !== undefined) {
        const host = settings.isQuorumOnAllAddresses ? '' : this.#own.host
        this.#ensembleListeners.push(await listenForQuorum(world, { host, port: this.#own.quorumPort }, this.log))
        this.#ensembleListeners.push(
          await listenForRelays(world, { host, port: this.#own.relayPort }, (...client) => this.#onRelayed(...client))
        )
      } else await world.disk.writeFileAtomic(`${settings.dataLogDir}/${STANDALONE}`, Buffer.alloc(0), { sync: true })
      this.log.start()
      if (this.#own === undefined) await active
      const { host, port } = this.#own?.client ?? settings
      this.#listener = await world.network.listen({ host, port }, (socket) => this.#onAccept(socket))
    } catch (error) {
      await this.stop()
      if ((error as { code?: string }).code !== 'EADDRINUSE') throw error
      const advice = 'Another ZooKeeper may be running: stop it, or change clientPort or the ports of server.N.'
      throw new OdradekError('LISTENER_BIND_FAILED', `${(error as Error).message}. ${advice}`, { cause: error })
    }
  }

  // ---- leadership

  onActive(): void {
    const world = this.#world
    const { log, settings } = this
    const { tree } = log
    const processor = new RequestProcessor({
      tree,
      now: () => world.clock.now(),
      append: (transaction) => log.append(transaction),
      committedZxid: () => log.committedZxid,
      hasExtendedTypes: settings.hasExtendedTypes,
      superDigest: settings.superDigest,
      treeBytesMax: heapBytes() * TREE_SHARE,
      multiReadBytesMax: settings.requestBytesMax * MULTI_READ_FACTOR
    })
    this.#sessionAddresses.clear()
    this.#sessionCounts.clear()
    this.#processor = processor
    this.#sessions = new SessionTracker({
      monotonicMs: () => world.clock.monotonicMs(),
      schedule: (delayMs, callback) => world.timers.schedule(delayMs, callback),
      onExpired: (sessionId) => this.#expire(sessionId, processor),
      tickMs: settings.tickMs
    })
    // Under a new leader, every client gets its full session timeout to reconnect.
    for (const [sessionId, { timeoutMs }] of tree.sessions) this.#sessions.begin(sessionId, timeoutMs)
    this.#scheduleContainerCheck(processor)
    if (this.#own !== undefined) world.logger.log('INFO', LOGGER, `Server ${this.#own.id} leads the ensemble`)
    this.#onFirstActive?.()
  }

  onInactive(): void {
    this.#processor = undefined
    this.#sessions?.close()
    this.#containerCheck?.cancel()
    for (const connection of [...this.connections]) connection.destroy()
    this.#world.logger.log('INFO', LOGGER, `Server ${this.#own?.id} no longer leads the ensemble`)
  }

  onCommitted(zxid: number): void {
    for (const connection of this.#waiting) {
      if (!connection.onCommitted(zxid)) this.#waiting.delete(connection)
    }
  }

  /** Undefined without a leader. */
  get mode(): 'standalone' | 'leader' | 'follower' | undefined {
    if (this.#own === undefined) return 'standalone'
    if (this.#processor !== undefined) return 'leader'
    return this.log.leaderId === -1 || this.log.leaderId === this.#own.id ? undefined : 'follower'
  }

  get watches(): WatchTable<Client> {
    return this.#processor?.watches ?? new WatchTable()
  }

  get serverId(): number {
    return this.#own?.id ?? 0
  }

  get port(): number {
    return this.#listener?.port ?? this.settings.port
  }

  /**
   * Stops serving clients and closes the log. Sessions are kept, because their clients may reconnect after a restart.
   */
  async stop(): Promise<void> {
    if (this.#isStopping) return
    this.#isStopping = true
    this.#sweep?.cancel()
    this.#containerCheck?.cancel()
    this.#sessions?.close()
    const closed = Promise.all([this.#listener, ...this.#ensembleListeners].map((listener) => listener?.close()))
    const { clock, timers } = this.#world
    const deadlineMs = clock.monotonicMs() + SHUTDOWN_FLUSH_MS
    while (this.#waiting.size > 0 && clock.monotonicMs() < deadlineMs)
      await new Promise<void>((resolve) => timers.schedule(5, resolve))
    for (const connection of this.connections) connection.finish()
    await new Promise<void>((resolve) => timers.schedule(1, resolve))
    for (const connection of [...this.connections]) connection.destroy()
    await closed
    await this.log.close()
  }

  // ---- connections

  /** Accepts a client connection that another server relays. */
  #onRelayed(socket: Socket, address: string, first: Buffer): void {
    if (this.#processor === undefined) socket.destroy()
    else this.#onAccept(socket, address)?.receive(first)
  }

  #onAccept(socket: Socket, remoteAddress = socket.remoteAddress): ClientConnection | undefined {
    const count = this.#perAddress.get(remoteAddress) ?? 0
    const { connectionsPerIpMax } = this.settings
    if (this.#isStopping || (connectionsPerIpMax > 0 && count >= connectionsPerIpMax)) {
      this.#rateLimitedLog.log(
        'WARN',
        'too many',
        `Too many connections from ${remoteAddress}: maxClientCnxns is ${connectionsPerIpMax}`
      )
      socket.destroy()
      return undefined
    }
    this.#perAddress.set(remoteAddress, count + 1)
    const connection = new ClientConnection(socket, this, remoteAddress)
    this.connections.add(connection)
    this.#scheduleSweep()
    return connection
  }

  /** Closes connections that have not requested a session in time. */
  #scheduleSweep(): void {
    this.#sweep ??= this.#world.timers.schedule(HANDSHAKE_MS, () => {
      this.#sweep = undefined
      const nowMs = this.monotonicMs()
      let hasPendingHandshakes = false
      for (const connection of this.connections) {
        if (connection.sessionId !== 0 || connection.isRelayed) continue
        if (nowMs - connection.connectedMs >= HANDSHAKE_MS) connection.destroy()
        else hasPendingHandshakes = true
      }
      if (hasPendingHandshakes && !this.#isStopping) this.#scheduleSweep()
    })
  }

  onClose(connection: ClientConnection): void {
    const { sessionId, address, received, sent, latencySumMs, latencyMaxMs } = connection
    this.connections.delete(connection)
    this.#waiting.delete(connection)
    this.#processor?.watches.removeAll(connection)
    if (this.#connectionBySession.get(sessionId) === connection) this.#connectionBySession.delete(sessionId)
    const count = (this.#perAddress.get(address) ?? 1) - 1
    if (count === 0) this.#perAddress.delete(address)
    else this.#perAddress.set(address, count)
    this.past.received += received
    this.past.sent += sent
    this.past.latencySumMs += latencySumMs
    this.past.latencyMaxMs = Math.max(this.past.latencyMaxMs, latencyMaxMs)
  }

  onBroken(connection: ClientConnection, reason: string): void {
    if (!connection.isClosed)
      this.#rateLimitedLog.log('WARN', 'broken', `Closing the connection from ${connection.address}: ${reason}`)
    connection.destroy()
  }

  onFourLetterWord(connection: ClientConnection, word: string): boolean {
    if (!isFourLetterWord(word)) return false
    connection.received++
    const { allowedWords } = this.settings
    const isAllowed = allowedWords.has('*') || allowedWords.has(word)
    connection.say(
      isAllowed ? runFourLetterWord(word, this) : `${word} is not executed because it is not in the whitelist.\n`
    )
    return true
  }

  relay(connection: ClientConnection, first: Buffer): boolean {
    if (this.#processor !== undefined) return false
    const leader = this.settings.members.find(({ id }) => id === this.log.leaderId && id !== this.#own?.id)
    if (leader === undefined) connection.destroy()
    else
      relayToLeader(this.#world, connection.socket, first, { host: leader.host, port: leader.relayPort }, () =>
        connection.closed()
      )
    return true
  }

  // ---- the owner of connections

  get committedZxid(): number {
    return this.log.committedZxid
  }

  get requestBytesMax(): number {
    return this.settings.requestBytesMax
  }

  monotonicMs(): number {
    return this.#world.clock.monotonicMs()
  }

  flushSoon(connection: ClientConnection): void {
    if (this.#dirty.push(connection) > 1) return
    this.#world.timers.defer(() => {
      for (const dirty of this.#dirty.splice(0)) dirty.flush()
    })
  }

  await(connection: ClientConnection): void {
    this.#waiting.add(connection)
  }

  onSend(bytes: number): void {
    this.#uncheckedBytes += bytes
    if (this.#uncheckedBytes < UNREAD_CHECK_BYTES) return
    this.#uncheckedBytes = 0
    const slowest = [...this.connections].sort((a, b) => b.unreadBytes - a.unreadBytes)
    let unreadBytes = slowest.reduce((sum, connection) => sum + connection.unreadBytes, 0)
    for (const connection of slowest) {
      if (unreadBytes <= ALL_UNREAD_BYTES_MAX) return
      unreadBytes -= connection.unreadBytes
      this.onBroken(connection, 'all clients together have too much unread data, and this one has the largest share')
    }
  }

  onFrame(connection: ClientConnection, frame: Buffer): void {
    const processor = this.#processor
    if (processor === undefined) {
      connection.destroy()
      return
    }
    if (connection.sessionId === 0) {
      this.#connect(connection, frame, processor)
      return
    }
    this.#sessions?.touch(connection.sessionId)
    processor.process(connection, frame)
    if (processor.watches.sizeInBytes > this.#watchBytesMax) this.#dropLargestWatcher(processor.watches)
  }

  /**
   * Drops the largest watcher, not the requester, which may be a broker with few watches that must keep its connection.
   */
  #dropLargestWatcher(watches: WatchTable<Client>): void {
    const largest = [...this.connections].reduce((one, other) =>
      watches.watcherBytes(other) > watches.watcherBytes(one) ? other : one
    )
    watches.removeAll(largest)
    this.onBroken(
      largest,
      `all watches together take more than ${this.#watchBytesMax} bytes, and this client has the largest share`
    )
  }

  // ---- sessions

  #connect(connection: ClientConnection, frame: Buffer, processor: RequestProcessor): void {
    const reader = new JuteReader(frame)
    reader.int32()
    const lastZxidSeen = reader.int64()
    const wantedMs = reader.int32()
    const sessionId = reader.int64()
    const password = reader.buffer() ?? Buffer.alloc(0)
    const isOldClient = reader.remaining === 0
    const { tree } = this.log
    if (lastZxidSeen > tree.lastZxid) {
      const seen = `it has seen transaction 0x${lastZxidSeen.toString(16)}, and the last one here is 0x${tree.lastZxid.toString(16)}`
      this.onBroken(connection, `${seen}. Was dataDir emptied?`)
      return
    }
    const { sessionTimeoutMinMs, sessionTimeoutMaxMs } = this.settings
    const timeoutMs = Math.min(Math.max(wantedMs, sessionTimeoutMinMs), sessionTimeoutMaxMs)
    if (sessionId === 0) {
      const { address } = connection
      const count = this.#sessionCounts.get(address) ?? 0
      if (count >= SESSIONS_PER_ADDRESS_MAX) {
        this.onBroken(connection, `its address has ${count} sessions`)
        return
      }
      const own = this.#world.random.bytes(16)
      this.#attach(connection, processor.createSession(timeoutMs, own), timeoutMs)
      this.#sessionCounts.set(address, count + 1)
      this.#sessionAddresses.set(connection.sessionId, address)
      this.#sendConnectResponse(connection, own, isOldClient)
      return
    }
    const session = tree.sessions.get(sessionId)
    if (
      session !== undefined &&
      session.password.length === password.length &&
      timingSafeEqual(session.password, password)
    ) {
      this.#connectionBySession.get(sessionId)?.destroy()
      this.#attach(connection, sessionId, timeoutMs)
      this.#sendConnectResponse(connection, session.password, isOldClient)
      return
    }
    // Session id 0 tells the client that its session has expired, and that it must create a new one.
    this.#sendConnectResponse(connection, Buffer.alloc(16), isOldClient)
    connection.finish()
  }

  #attach(connection: ClientConnection, sessionId: number, timeoutMs: number): void {
    connection.sessionId = sessionId
    connection.timeoutMs = timeoutMs
    this.#connectionBySession.set(sessionId, connection)
    this.#sessions?.begin(sessionId, timeoutMs)
  }

  #sendConnectResponse(connection: ClientConnection, password: Buffer, isOldClient: boolean): void {
    const writer = this.#writer
      .beginFrame()
      .int32(0)
      .int32(connection.timeoutMs)
      .int64(connection.sessionId)
      .buffer(password)
    // This server is never read-only.
    if (!isOldClient) writer.bool(false)
    connection.send(writer.frame(), connection.sessionId === 0 ? 0 : this.log.tree.lastZxid)
  }

  #expire(sessionId: number, processor: RequestProcessor): void {
    const address = this.#sessionAddresses.get(sessionId) ?? ''
    const count = this.#sessionCounts.get(address) ?? 0
    this.#sessionAddresses.delete(sessionId)
    if (count > 1) this.#sessionCounts.set(address, count - 1)
    else this.#sessionCounts.delete(address)
    // The client has already closed the session.
    if (!this.log.tree.sessions.has(sessionId)) return
    this.#world.logger.log('INFO', LOGGER, `Expiring session 0x${sessionId.toString(16)}`)
    processor.closeSession(sessionId)
    this.#connectionBySession.get(sessionId)?.destroy()
  }

  #scheduleContainerCheck(processor: RequestProcessor): void {
    this.#containerCheck = this.#world.timers.schedule(this.settings.containerCheckMs, () => {
      processor.deleteExpiredZnodes()
      this.#scheduleContainerCheck(processor)
    })
  }
}

async function loadLog(world: World, settings: ServiceSettings, own: Member | undefined): Promise<LoadedLog> {
  // The Kafka protocol client is only loaded for an ensemble.
  const { PeerConnection } = own === undefined ? { PeerConnection: undefined } : await import('@odradek/transport')
  return await TransactionLog.load({
    world,
    directory: `${settings.dataLogDir}/${FOLDER}`,
    nodeId: own?.id ?? 1,
    requestBytesMax: settings.requestBytesMax,
    transactionsBetweenSnapshots: settings.transactionsBetweenSnapshots,
    members: settings.members,
    connect:
      PeerConnection &&
      (({ host, port }) => new PeerConnection({ world, host, port, clientId: `zookeeper-${own?.id}` }))
  })
}

/**
 * Refuses to start empty next to Apache ZooKeeper's data, because clients would see a cluster that has lost everything.
 */
async function refuseForeignData({ disk }: World, { dataDir, dataLogDir }: ServiceSettings): Promise<void> {
  if (await disk.exists(`${dataLogDir}/${FOLDER}`)) return
  for (const folder of [dataDir, dataLogDir]) {
    if (!(await disk.exists(`${folder}/version-2`))) continue
    const reason = `${folder} has the data of an Apache ZooKeeper, which this service does not read`
    throw new OdradekError('DATA_DIR_FOREIGN', `${reason}. Choose another dataDir, or move ${folder}/version-2 away.`)
  }
}

/** Refuses to start empty after `dataLogDir` has changed, as long as the previous directory still has the data. */
async function trackDataLogDir({ disk }: World, { dataDir, dataLogDir }: ServiceSettings): Promise<void> {
  const path = `${dataDir}/${LAST_DATA_LOG_DIR}`
  const last = (await disk.exists(path)) ? (await disk.readFile(path)).toString() : dataDir
  if (last === dataLogDir) return
  if ((await disk.exists(`${last}/${FOLDER}`)) && !(await disk.exists(`${dataLogDir}/${FOLDER}`)))
    throw new OdradekError(
      'CONFIG_INVALID',
      `The data of this service is in ${last}/${FOLDER}. Move that folder into ${dataLogDir}, or set dataLogDir=${last}.`
    )
  await disk.mkdir(dataDir)
  await disk.writeFileAtomic(path, Buffer.from(dataLogDir), { sync: true })
}

/** Two empty servers form a majority, and their leader would erase the znodes of a formerly standalone server. */
async function rejectStandaloneData({ disk }: World, { dataLogDir, members }: ServiceSettings): Promise<void> {
  if (members.length === 0 || !(await disk.exists(`${dataLogDir}/${STANDALONE}`))) return
  throw new OdradekError(
    'CONFIG_INVALID',
    `${dataLogDir}/${FOLDER} has the data of a standalone service, which the ensemble could erase. To keep it, stop all servers, copy its folder ` +
      `__cluster_metadata-0 into an empty folder ${FOLDER} of each other server, and delete ${dataLogDir}/${STANDALONE}. To start empty, delete the whole folder.`
  )
}

/** Finds this server's ensemble entry by the id in the `myid` file. */
async function ownMember({ disk }: World, { dataDir, members }: ServiceSettings): Promise<Member | undefined> {
  if (members.length === 0) return undefined
  const path = `${dataDir}/myid`
  const text = (await disk.exists(path)) ? fileText(await disk.readFile(path), path).trim() : undefined
  const own = members.find(({ id }) => String(id) === text?.replace(/^0+(?=\d)/, ''))
  if (own !== undefined) return own
  const problem =
    text === undefined ? `${path} is missing` : `${path} has ${text}, and zookeeper.properties has no server.${text}`
  throw new OdradekError('CONFIG_INVALID', `${problem}. Write the number N of this server's own server.N into it.`)
}
