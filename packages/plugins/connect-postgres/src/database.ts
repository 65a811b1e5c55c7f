// A connection to PostgreSQL through the optional package `pg`. Values travel as text in both directions, so that no
// digit is lost. Transient errors are RetriableErrors. A pooler may run each transaction in another session, so
// settings last for one transaction.

import { RetriableError } from '@odradek/connect'
import { importOptional, PG } from '@odradek/connectors/shared'
import { customQuery, type Result, type ResultColumn, type Statement, type Text } from './statement.ts'

export type { Text }

import type { World } from '@odradek/world'
import { processTrust } from '@odradek/world/node'

export const SSL_MODES = ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full'] as const

export interface Address {
  readonly host: string
  readonly port: number
  /** The hosts of a JDBC URL that has several, and its `targetServerType`. */
  readonly choice?: { readonly servers: readonly Pick<Address, 'host' | 'port'>[]; readonly serverType: string }
  readonly database: string
  readonly user: string
  readonly password: string
  readonly sslMode: (typeof SSL_MODES)[number]
  /** The paths of PEM files. */
  readonly sslFiles: Readonly<Record<'ca' | 'cert' | 'key', string | undefined>>
}

/** PostgreSQL's run-time parameters, by name. */
export type ServerSettings = Readonly<Record<string, string>>

/** The used part of `pg`. Its types are declared here because the package is optional. */
interface Client {
  /** The server's process, as announced at the login. A pooler announces a number of its own. */
  readonly processID?: number
  readonly connection: {
    readonly stream: { pause(): void; resume(): void; destroy(): void }
    on(event: 'copyData', listener: (message: { chunk: Buffer }) => void): void
    on(event: 'replicationStart', listener: () => void): void
    sendCopyFromChunk(chunk: Buffer): void
  }
  on(event: 'error', listener: (error: Error) => void): void
  connect(): Promise<void>
  query(query: Statement & { rowMode?: 'array' }): Promise<Result>
  end(): Promise<void>
}

export interface Driver {
  readonly Client: new (options: object) => Client
}

export interface Access {
  readonly world: World
  readonly driver: Driver
  readonly address: Address
  /** Aborting closes the connection, even during a statement. */
  readonly signal: AbortSignal
}

const CONNECT_MS = 30_000
const CLOSE_MS = 1000
/**
 * SQLSTATEs: connections, deadlocks, resources, shutdowns, disks, slots in use, a primary that became a
 * standby, and the timeouts of transactions.
 */
const TEMPORARY = /^(?:08(?!P01)|40|53|57|58030|55006|25006|25P0[34])/
const PROTOCOL_VIOLATION = '08P01'
/** The errors of a pooler that time does not cure. */
const POOLER_REFUSAL =
  /authentication|password|^login |no such|does not exist|not allowed|supported|required|rejected|config error|invalid|packet|pkt/
/** SQLSTATEs of a statement that must run outside a transaction, such as a procedure that commits. */
const NEEDS_OWN_TRANSACTION = ['25001', '2D000']
const ENDS_TRANSACTION = /^(?:COMMIT|ROLLBACK(?! TO))/
/** A query of the catalog met a table that was being dropped. The server has no SQLSTATE for that. */
const DROPPED = /^(?:could not open relation with OID|cache lookup failed)/
const LOCK_NOT_AVAILABLE = '55P03'
const TLS_FAILURE = /SSL|TLS|CERT|SIGNATURE|SASL/

type DriverError = Error & { code?: string; severity?: string; hint?: string; routine?: string }

/** PgBouncer reports all its errors as fatal protocol violations. Unlike the server's, they name no routine. */
function isPoolerOutage({ code, severity, routine, message }: DriverError): boolean {
  // Foreign text: only the message distinguishes an outage from a refused login.
  return code === PROTOCOL_VIOLATION && severity === 'FATAL' && routine === undefined && !POOLER_REFUSAL.test(message)
}

/** The server rejected a statement. */
export class SqlError extends Error {
  override readonly name = 'SQLException'
  readonly state: string

  constructor(message: string, state: string) {
    super(message)
    this.state = state
  }
}

/** A statement conflicted with another transaction. The connection is still usable. */
export class ContentionError extends RetriableError {}

export async function loadDriver(): Promise<Driver> {
  return (await importOptional<{ default: Driver }>(PG)).default
}

export const quoteName = (name: string): string => `"${name.replaceAll('"', '""')}"`
export const quoteNames = (names: readonly string[]): string => names.map(quoteName).join(', ')
export const quoteLiteral = (text: string): string => `E'${text.replace(/['\\]/g, '$&$&')}'`
/** `$1, $2, …`, after `used` earlier parameters. */
export const parameters = (count: number, used = 0): string =>
  Array.from({ length: count }, (_, i) => `$${used + i + 1}`).join(', ')

/** A statement that applies those of the settings that the server's version has. Empty without settings. */
export function settingsStatement(settings: ServerSettings, scope: 'transaction' | 'session'): string {
  const rows = Object.entries(settings).map((pair) => `(${pair.map(quoteLiteral).join()})`)
  if (rows.length === 0) return ''
  return `SELECT set_config(name, wanted, ${scope === 'transaction'}) FROM (VALUES ${rows.join()}) settings (name, wanted)
    WHERE current_setting(name, true) IS NOT NULL`
}

export class Database {
  /** Applied to each transaction, including that of a single statement. */
  settings: ServerSettings = {}
  #isInTransaction = false
  #isBusy = false
  #pingTimer: { cancel(): void } | undefined
  #ping: Promise<unknown> | undefined
  readonly #client: Client
  readonly #access: Access
  readonly #destroy = (): void => this.#client.connection.stream.destroy()

  static async open(access: Access, options: { readonly replication?: 'database' } = {}): Promise<Database> {
    const { sslMode, choice } = access.address
    if (choice !== undefined) return await openFirstFitting(access, choice)
    const ssl = sslMode !== 'disable' && (await tlsOptions(access))
    try {
      return await new Database(access, { ...options, ssl }).#connect()
    } catch (error) {
      const isTlsRefused =
        // Foreign text: this error of pg has no code.
        error instanceof SqlError ? error.state === '28000' : /does not support SSL/.test((error as Error).message)
      if (!isTlsRefused || (sslMode !== 'prefer' && sslMode !== 'allow')) throw error
      return new Database(access, { ...options, ssl: false }).#connect()
    }
  }

  private constructor(access: Access, options: object) {
    const { host, port, database, user, password } = access.address
    this.#access = access
    this.#client = new access.driver.Client({
      host,
      port,
      database,
      user,
      ...options,
      // A function keeps the driver from sending a password of the worker's environment to the connector's host.
      password: () => password,
      application_name: 'odradek-connect',
      connectionTimeoutMillis: CONNECT_MS,
      keepAlive: true,
      keepAliveInitialDelayMillis: CONNECT_MS,
      types: { getTypeParser: () => (text: string) => text }
    })
    // The next statement reports the loss of an idle connection.
    this.#client.on('error', () => undefined)
  }

  get connection(): Client['connection'] {
    return this.#client.connection
  }

  /** The process whose session this connection has to itself, unless it leads to a pooler. */
  get announcedProcessId(): number {
    return this.#client.processID ?? 0
  }

  get isInTransaction(): boolean {
    return this.#isInTransaction
  }

  /** Sends an empty statement at this interval while the connection is idle, until it is closed. */
  keepAlive(intervalMs: number): void {
    this.#pingTimer = this.#access.world.timers.schedule(intervalMs, () => {
      this.keepAlive(intervalMs)
      if (this.#isBusy || this.#isInTransaction) return
      // The next statement reports the loss of the connection.
      this.#ping ??= this.#client
        .query({ text: ';', values: [] })
        .catch(() => undefined)
        .finally(() => {
          this.#ping = undefined
        })
    })
  }

  /** Runs a user's statements, which may begin and end their own transactions. */
  async runScript(text: string): Promise<void> {
    const statement = { text, values: [] }
    const before = settingsStatement(this.settings, 'transaction')
    await this.#send(customQuery(statement, { before })).catch((error) => {
      if (!(error instanceof SqlError && NEEDS_OWN_TRANSACTION.includes(error.state))) throw error
      return this.#send(statement)
    })
  }

  /** A transaction must start with a text that begins with BEGIN, and end with COMMIT or ROLLBACK. */
  async query(text: string, values: readonly Text[] = []): Promise<Text[][]> {
    return (await this.#run(text, values)).rows
  }

  /** The columns of a query, without its rows. */
  async describe(text: string): Promise<readonly ResultColumn[]> {
    return (await this.#run(`SELECT * FROM (${text}\n) described LIMIT 0`, [])).fields
  }

  /** Runs a COPY FROM STDIN within a transaction. */
  async copyIn(text: string, input: Buffer): Promise<void> {
    await this.#send(customQuery({ text, values: [] }, { input }))
  }

  /** For statements outside a transaction. */
  async withSettings<T>(settings: ServerSettings, work: () => Promise<T>): Promise<T> {
    const usual = this.settings
    this.settings = { ...usual, ...settings }
    try {
      return await work()
    } finally {
      this.settings = usual
    }
  }

  #run(text: string, values: readonly Text[]): Promise<Result> {
    const settings = this.#isInTransaction ? '' : settingsStatement(this.settings, 'transaction')
    const isBegin = text.startsWith('BEGIN')
    this.#isInTransaction = isBegin || (this.#isInTransaction && !ENDS_TRANSACTION.test(text))

    if (settings === '') return this.#send({ text, values, rowMode: 'array' })
    // The isolation level and an imported snapshot must precede a transaction's first query.
    if (isBegin) return this.#send({ text: `${text}; ${settings}`, values, rowMode: 'array' })
    return this.#send(customQuery({ text, values }, { before: settings }))
  }

  async #send(query: Parameters<Client['query']>[0]): Promise<Result> {
    this.#isBusy = true
    try {
      if (this.#ping !== undefined) await this.#ping
      return await this.#client.query(query)
    } catch (error) {
      throw this.#explain(error as Error, true)
    } finally {
      this.#isBusy = false
    }
  }

  /** The rows of a query of the catalog, as objects. */
  async objects<T>(text: string, values: readonly Text[] = []): Promise<T[]> {
    const rows = await this.query(`SELECT to_json(found) FROM (${text}) found`, values)
    return rows.map(([json]) => JSON.parse(String(json)))
  }

  async close(): Promise<void> {
    const { signal, world } = this.#access
    signal.removeEventListener('abort', this.#destroy)
    this.#pingTimer?.cancel()
    const timer = world.timers.schedule(CLOSE_MS, this.#destroy)
    await this.#client.end()
    timer.cancel()
  }

  async #connect(): Promise<this> {
    const { signal } = this.#access
    if (signal.aborted) throw new RetriableError('the task is stopping')
    signal.addEventListener('abort', this.#destroy)
    try {
      await this.#client.connect()
      return this
    } catch (error) {
      signal.removeEventListener('abort', this.#destroy)
      this.#destroy()
      const { code, message } = error as Error & { code?: string }
      // Foreign text: pg's own TLS errors have no code.
      throw this.#explain(error as Error, /establishing an SSL/.test(message) || !TLS_FAILURE.test(code ?? message))
    }
  }

  /** `isTemporary` classifies errors that do not come from the server. */
  #explain(error: DriverError, isTemporary: boolean): Error {
    const { host, port } = this.#access.address
    const { code = '', severity, hint } = error
    const message = `PostgreSQL at ${host}:${port}: ${error.message || code}${hint === undefined ? '' : ` (${hint})`}`
    if (severity === undefined) return isTemporary ? new RetriableError(message) : new Error(message)
    if (code === LOCK_NOT_AVAILABLE) return new ContentionError(message)
    // Foreign text: PostgreSQL reports a concurrently dropped table as a generic internal error.
    return TEMPORARY.test(code) || DROPPED.test(error.message) || isPoolerOutage(error)
      ? new RetriableError(message)
      : new SqlError(message, code)
  }
}

/** Tries the hosts in turn. During a failover none may have the wanted role. */
async function openFirstFitting(
  access: Access,
  { servers, serverType }: NonNullable<Address['choice']>
): Promise<Database> {
  const wanted = /secondary|slave/i.test(serverType) ? 'on' : 'off'
  const failures: Error[] = []
  for (const server of servers) {
    let database: Database | undefined
    try {
      database = await Database.open({ ...access, address: { ...access.address, ...server, choice: undefined } })
      if (serverType === 'any' || (await database.query('SHOW transaction_read_only'))[0][0] === wanted) return database
      failures.push(new RetriableError(`PostgreSQL at ${server.host}:${server.port} is not a ${serverType}`))
    } catch (error) {
      failures.push(error as Error)
    }
    await database?.close()
  }
  if (serverType.startsWith('prefer')) return await openFirstFitting(access, { servers, serverType: 'any' })
  throw (
    failures.find((error) => !(error instanceof RetriableError)) ??
    new RetriableError(failures.map(({ message }) => message).join('; '))
  )
}

async function tlsOptions({ world, address: { sslMode, sslFiles } }: Access): Promise<object> {
  const files: Record<string, Buffer> = {}
  for (const [name, path] of Object.entries(sslFiles)) {
    if (path) files[name] = await world.disk.readFile(path)
  }
  const trust = sslMode.startsWith('verify') && !('ca' in files) ? await processTrust() : undefined
  if (sslMode === 'verify-full') return { ...trust, ...files }
  const rejectUnauthorized = sslMode === 'verify-ca' || (sslMode === 'require' && 'ca' in files)
  return { ...trust, ...files, rejectUnauthorized, checkServerIdentity: () => undefined }
}
