// The programs that each tier of tests needs. `.ci/run` installs a tier's programs by running this file, and a test of
// the gate is not given those of the full suite. So a warm cache cannot hide a program that the gate does not install.
//
//   node test/support/programs.ts gate|full    as root on Debian
import { spawnSync } from 'node:child_process'
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cacheDir, run, ToolchainMissing } from './toolchains.ts'

export type ProgramTier = 'gate' | 'full'

interface Program {
  readonly tier: ProgramTier
  /** Debian packages that are installed on the system. */
  readonly debian?: readonly string[]
  /** A Debian package that is only unpacked in the cache, because installing it would start a service. */
  readonly unpacked?: string
  /** Packages of conda-forge that are installed in the cache. */
  readonly conda?: readonly string[]
  /** The commands that go on the path. A conda folder also has those of its dependencies, such as openssl. */
  readonly commands?: readonly string[]
}

const hasPostgres = globSync('/usr/lib/postgresql/*/bin/postgres').length > 0

const PROGRAMS = {
  system: { tier: 'gate', debian: ['curl', 'iproute2', 'kcat', ...(hasPostgres ? [] : ['postgresql'])] },
  'deploy-tools': {
    tier: 'gate',
    conda: ['kubernetes-helm=4.2', 'docker-compose=5.5'],
    commands: ['helm', 'docker-compose']
  },
  pgbouncer: { tier: 'gate', debian: ['libc-ares2', 'libevent-2.1-7'], unpacked: 'pgbouncer' },
  'system-tools': { tier: 'full', debian: ['chromium', 'g++', 'logrotate', 'podman', 'vde-switch', 'vde-wirefilter'] },
  kerberos: { tier: 'full', debian: ['libgssapi-krb5-2', 'libsasl2-modules-gssapi-mit'], conda: ['krb5'] },
  kubernetes: {
    tier: 'full',
    conda: ['kubernetes-server=1.34', 'etcd=3.4'],
    commands: ['etcd', 'kube-apiserver', 'kube-controller-manager']
  },
  mysql: { tier: 'full', conda: ['mysql-server=9.6', 'mysql-client=9.6'] },
  nginx: { tier: 'full', conda: ['nginx=1.31'], commands: ['nginx'] },
  prometheus: { tier: 'full', unpacked: 'prometheus', commands: ['prometheus', 'promtool'] }
} as const satisfies Record<string, Program>

const ATTEMPTS = 3

const listPrograms = (tier: ProgramTier): [string, Program][] =>
  Object.entries<Program>(PROGRAMS).filter(([, program]) => tier === 'full' || program.tier === 'gate')

/** The folders to put on the path of a tier's tests. */
export const listCommandFolders = (tier: ProgramTier): string[] =>
  listPrograms(tier).flatMap(([name, { commands }]) => (commands ? join(cacheDir, name, 'commands') : []))

/** The folder in which `.ci/run` installs a program. Throws if a test of the gate asks for one of the full suite. */
export function programFolder(name: keyof typeof PROGRAMS, tier = process.env.TEST_TIER): string {
  if (tier === 'gate' && PROGRAMS[name].tier !== 'gate')
    throw new Error(`The gate does not install ${name}. Change its tier in programs.ts, or leave this test out.`)
  return join(cacheDir, name)
}

/** The folder with `mysqld` and `mysql` (MYSQL_BIN names another). */
export function mySqlPrograms(): string {
  const folder = process.env.MYSQL_BIN ?? join(programFolder('mysql'), 'bin')
  if (!existsSync(join(folder, 'mysqld'))) throw new ToolchainMissing('install MySQL, and set MYSQL_BIN')
  return folder
}

/** PgBouncer (PGBOUNCER names another). */
export function pgBouncerProgram(): string {
  const program = process.env.PGBOUNCER ?? join(programFolder('pgbouncer'), 'bin/pgbouncer')
  if (!existsSync(program)) throw new ToolchainMissing('install PgBouncer, and set PGBOUNCER')
  return program
}

/** One unreachable source fails the update, although the others may be enough. */
const updateDebianLists = (): unknown => spawnSync('apt-get', ['update', '-qq'])

function installDebian(packages: readonly string[]): void {
  const { stdout } = spawnSync('dpkg-query', ['-W', '-f', `\${db:Status-Status} `, ...packages], { encoding: 'utf8' })
  if (stdout === 'installed '.repeat(packages.length)) return

  updateDebianLists()
  const env = { DEBIAN_FRONTEND: 'noninteractive' }
  run('apt-get', ['install', '-y', '-qq', '--no-install-recommends', ...packages], { env })
}

/** A conda folder cannot be moved, so it is made in place, and a last file records that it is complete. */
function installInCache(folder: string, { conda, unpacked, commands = [] }: Program): void {
  const marker = join(folder, 'installed')
  const description = JSON.stringify({ conda, unpacked, commands })
  if (existsSync(marker) && readFileSync(marker, 'utf8') === description) return

  rmSync(folder, { recursive: true, force: true })
  if (conda !== undefined) run('micromamba', ['create', '-q', '-y', '-p', folder, '-c', 'conda-forge', ...conda])
  mkdirSync(join(folder, 'commands'), { recursive: true })
  if (unpacked !== undefined) {
    updateDebianLists()
    run('apt-get', ['download', '-qq', unpacked], { cwd: folder })
    run('sh', ['-c', 'dpkg-deb -x ./*.deb . && rm ./*.deb && mv usr/*bin bin'], { cwd: folder })
  }
  // A symbolic link would not work for nginx, which finds its files through $0.
  for (const command of commands)
    writeFileSync(join(folder, 'commands', command), `#!/bin/sh\nexec "\${0%/*}/../bin/${command}" "$@"\n`, {
      mode: 0o755
    })
  writeFileSync(marker, description)
}

function install(name: string, program: Program, attemptsLeft = ATTEMPTS): void {
  try {
    if (program.debian !== undefined) installDebian(program.debian)
    if ((program.conda ?? program.unpacked) !== undefined) installInCache(join(cacheDir, name), program)
  } catch (error) {
    if (attemptsLeft === 1) throw error
    install(name, program, attemptsLeft - 1)
  }
}

if (import.meta.main) {
  for (const [name, program] of listPrograms(process.argv[2] === 'gate' ? 'gate' : 'full')) install(name, program)
}
