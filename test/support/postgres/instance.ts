// A PostgreSQL server on loopback, with its data in a temporary directory, and a connection to one of its databases.
import assert from 'node:assert/strict'
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Check } from '@odradek/testkit'
import { eventually } from '../../../packages/services/connect/test/support/test-worker.ts'
import { copyFolder } from '../shared-build.ts'

type Rows = (string | null)[][]

interface Client {
  on(event: 'error', listener: () => void): void
  connect(): Promise<void>
  query(query: { text: string; rowMode: 'array' }): Promise<{ rows: Rows } | { rows: Rows }[]>
  end(): Promise<void>
}

const pg: { Client: new (options: object) => Client } = createRequire(import.meta.url)('pg')
export const PASSWORD = 'se cr@t'
/** PostgreSQL refuses to run as root. */
export const owner = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : undefined

export const soon = <T>(check: Check<T>): Promise<T> => eventually<T>(check, 90_000)

export class Server implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'odradek-postgres-'))
  readonly programs: string
  readonly port: number
  readonly #options = { ...owner, cwd: this.folder, env: { PATH: process.env.PATH, LC_ALL: 'C' } }
  #child: ChildProcess | undefined

  /** With a server as `origin`, this one is its standby. With a data directory, it starts from a copy of that. */
  constructor(programs: string, port: number, origin?: Server | string) {
    this.programs = programs
    this.port = port
    if (owner !== undefined) chownSync(this.folder, owner.uid, owner.gid)
    if (typeof origin === 'string') {
      copyFolder(origin, join(this.folder, 'data'))
      return
    }
    if (origin !== undefined) {
      const address = `host=127.0.0.1 port=${origin.port} user=postgres password='${PASSWORD}'`
      execFileSync(join(programs, 'pg_basebackup'), ['-D', 'data', '-RN', '-c', 'fast', '-d', address], this.#options)
      return
    }

    const password = this.write('password', PASSWORD)
    const args = [
      '-D',
      'data',
      '-U',
      'postgres',
      '-E',
      'UTF8',
      '-A',
      'scram-sha-256',
      '--no-sync',
      `--pwfile=${password}`
    ]
    execFileSync(join(programs, 'initdb'), args, this.#options)
  }

  /** Returns the path of a file that only the server's user can read. */
  write(name: string, content: string): string {
    const path = join(this.folder, name)
    writeFileSync(path, content, { mode: 0o600 })
    if (owner !== undefined) chownSync(path, owner.uid, owner.gid)
    return path
  }

  async start(...more: string[]): Promise<void> {
    const place = [`port=${this.port}`, 'listen_addresses=127.0.0.1', 'unix_socket_directories=']
    const settings = [
      ...place,
      'wal_level=logical',
      'max_replication_slots=100',
      'max_wal_senders=60',
      'max_connections=200',
      'fsync=off',
      'autovacuum=off',
      'shared_buffers=16MB',
      ...more
    ]
    const args = ['-D', 'data', ...settings.flatMap((setting) => ['-c', setting])]
    const child = spawn(join(this.programs, 'postgres'), args, {
      ...this.#options,
      stdio: ['ignore', 'ignore', 'pipe']
    })
    this.#child = child
    let log = ''
    child.stderr.on('data', (text) => {
      if (log.length < 10_000) log += text
    })
    await soon(() => assert.match(log, /ready to accept (read-only )?connections/))
  }

  /** SIGINT is the usual shutdown; SIGQUIT is a crash. */
  async stop(signal: 'SIGINT' | 'SIGQUIT' = 'SIGINT'): Promise<void> {
    if (this.#child?.kill(signal)) await once(this.#child, 'exit')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop('SIGQUIT')
    rmSync(this.folder, { recursive: true, force: true })
  }
}

/** How connectors reach a database. The test itself always connects directly, as the superuser. */
interface Access {
  sourceUser: string
  sinkUser: string
  /** The server's port, or a pooler's. The source's replication connection cannot use a pooler. */
  sinkPort: number
}

export class TestDatabase implements AsyncDisposable {
  readonly server: Server
  readonly name: string
  readonly access: Access
  #client: Client | undefined

  constructor(server: Server, name: string) {
    this.server = server
    this.name = name
    this.access = { sourceUser: 'postgres', sinkUser: 'postgres', sinkPort: server.port }
  }

  /**
   * Makes the connectors use roles that own nothing. `reader` may replicate and select, so the test must create the
   * publication. `writer` may change rows, and create tables. The grants cover the tables and schemas of the future.
   */
  async useRoles(): Promise<void> {
    if ((await this.sql("SELECT 1 FROM pg_roles WHERE rolname = 'reader'")).length === 0) {
      await this.sql(`CREATE ROLE reader LOGIN REPLICATION PASSWORD '${PASSWORD}';
        CREATE ROLE writer LOGIN PASSWORD '${PASSWORD}'`)
    }
    await this.sql(`REVOKE CREATE ON SCHEMA public FROM PUBLIC;
      GRANT CREATE ON SCHEMA public TO writer;
      ALTER DEFAULT PRIVILEGES GRANT USAGE ON SCHEMAS TO reader;
      ALTER DEFAULT PRIVILEGES GRANT USAGE, CREATE ON SCHEMAS TO writer;
      ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reader;
      ALTER DEFAULT PRIVILEGES GRANT SELECT, INSERT, UPDATE, DELETE, TRUNCATE ON TABLES TO writer;
      ALTER DEFAULT PRIVILEGES GRANT USAGE ON SEQUENCES TO writer`)
    Object.assign(this.access, { sourceUser: 'reader', sinkUser: 'writer' })
  }

  get source(): Record<string, string> {
    return {
      'connector.class': 'PostgresSource',
      'topic.prefix': 'shop',
      'plugin.name': 'pgoutput',
      'database.hostname': '127.0.0.1',
      'database.port': String(this.server.port),
      'database.dbname': this.name,
      'database.user': this.access.sourceUser,
      'database.password': PASSWORD,
      'schema.exclude.list': '.*copy',
      'slot.name': this.name
    }
  }

  get debezium(): Record<string, string> {
    return { ...this.source, 'connector.class': 'io.debezium.connector.postgresql.PostgresConnector' }
  }

  get sink(): Record<string, string> {
    return {
      'connector.class': 'PostgresSink',
      'connection.url': `jdbc:postgresql://127.0.0.1:${this.access.sinkPort}/${this.name}`,
      'connection.user': this.access.sinkUser,
      'connection.password': PASSWORD
    }
  }

  /** The rows of the last statement, as psql prints them without alignment. Several statements are one transaction. */
  async sql(text: string): Promise<string[]> {
    if (this.#client === undefined) {
      const address = {
        host: '127.0.0.1',
        port: this.server.port,
        database: this.name,
        user: 'postgres',
        password: PASSWORD,
        ssl: false
      }
      const client = new pg.Client({ ...address, types: { getTypeParser: () => String } })
      client.on('error', () => {
        if (this.#client === client) this.#client = undefined
      })
      await client.connect()
      this.#client = client
    }
    const results = [await this.#client.query({ text, rowMode: 'array' })].flat()
    return results[results.length - 1].rows.map((row) => row.join('|'))
  }

  shows(text: string, rows: readonly string[]): Promise<void> {
    return soon(async () => assert.deepEqual(await this.sql(text), rows))
  }

  slotHas(condition: string): Promise<void> {
    return this.shows(`SELECT ${condition} FROM pg_replication_slots WHERE slot_name = '${this.name}'`, ['t'])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client?.end()
  }
}
