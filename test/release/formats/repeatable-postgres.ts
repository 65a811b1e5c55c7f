// A PostgreSQL server on which the same statements always produce the same identifiers.
//
// A source offset refers to the system identifier, object ids, transaction ids and a WAL position. A stored data
// directory would keep these, but it has megabytes and opens only with one major version. So each new server starts from
// fixed values instead.
import { execFileSync } from 'node:child_process'
import { chownSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePort } from '../../support/brokers.ts'
import { postgresPrograms } from '../../support/toolchains.ts'
import { createScratchFolder } from './format.ts'

/** The first field of pg_control. */
const SYSTEM_IDENTIFIER = Buffer.alloc(8, 0x11)
const COUNTERS = ['--next-oid=20000', '--next-transaction-id=5000', '--next-wal-file=000000010000000100000000']
/** PostgreSQL refuses to run as root. */
const owner = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : undefined

export async function startPostgres() {
  using cleanup = new DisposableStack()
  const { path } = cleanup.use(createScratchFolder())
  if (owner !== undefined) chownSync(path, owner.uid, owner.gid)
  const port = await freePort()
  const env = { PATH: process.env.PATH, LC_ALL: 'C', PGDATA: 'data', PGHOST: '127.0.0.1', PGPORT: String(port) }
  const run = (program: string, ...args: string[]): string =>
    execFileSync(join(postgresPrograms(), program), args, { ...owner, cwd: path, env, stdio: 'pipe', encoding: 'utf8' })

  run('initdb', '--username=postgres', '--encoding=UTF8', '--auth=trust', '--no-sync')
  // pg_resetwal keeps the identifier, and corrects the checksum of the file.
  writeFileSync(join(path, 'data/global/pg_control'), SYSTEM_IDENTIFIER, { flag: 'r+' })
  run('pg_resetwal', '--force', ...COUNTERS, 'data')

  const settings = `-p ${port} -h 127.0.0.1 --unix_socket_directories= --wal_level=logical --fsync=off --autovacuum=off`
  run('pg_ctl', 'start', '--log=log', '-o', settings)
  cleanup.defer(() => run('pg_ctl', 'stop', '--mode=immediate'))

  const sql = (text: string): string => run('psql', '-XAtq', '--username=postgres', '-c', text).trim()
  return Object.assign(cleanup.move(), { port, sql, run })
}
