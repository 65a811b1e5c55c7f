// Runs the root of the image on a test host as a container engine would: read-only, as its user, and as process 1.
import { execFileSync } from 'node:child_process'
import { chownSync, existsSync, mkdirSync, readFileSync, rmdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { eventually } from '@odradek/testkit'
import { HostProcess, type TestHost } from '@odradek/testkit/hosts'
import { installCommit } from '../release/previous/checkout.ts'
import { sharedBuild } from '../support/shared-build.ts'
import { cached } from '../support/toolchains.ts'

const repository = join(import.meta.dirname, '../..')
const dockerfile = readFileSync(join(repository, 'deploy/Dockerfile'), 'utf8')
const instructions = (name: string) => dockerfile.match(new RegExp(`(?<=^${name} ).*`, 'gm')) ?? []

export interface ContainerSpec {
  /** Default: that of the image. */
  readonly command?: readonly string[]
  readonly variables: Readonly<Record<string, string>>
  /** Folders of this machine by their path in the container. */
  readonly volumes: Readonly<Record<string, string>>
  readonly limits?: { readonly memoryBytes: number; readonly cores: number }
}

/** Writes the files of the image to a new folder. The test files of one run share a build, and each gets a copy. */
export function unpackImage(folder: string): void {
  const built = sharedBuild()
  const cwd = dirname(built)
  const build = [process.execPath, join(repository, 'scripts/build/image.mjs'), '--built', built]
  const once = '[ -d image ] || { rm -rf image.tmp && "$@" --folder image.tmp && mv image.tmp image; }'
  execFileSync('flock', ['image.lock', 'sh', '-c', once, 'sh', ...build], { cwd, stdio: 'pipe' })
  execFileSync('cp', ['-a', 'image', folder], { cwd })
}

/** Builds the image of a commit with that commit's own scripts, once for each version of Node. */
export function cacheImageOf(commit: string): string {
  const cache = cached(`image-${commit}-${process.version}`, (target) => buildImageOf(commit, join(target, 'root')))
  return join(cache, 'root')
}

function buildImageOf(commit: string, folder: string): void {
  const cwd = `${folder}-sources`
  execFileSync('cp', ['-a', `${installCommit(commit)}/.`, cwd])
  execFileSync('git', ['archive', `--output=${cwd}.tar`, commit], { cwd: repository })
  execFileSync('tar', ['--extract', '--skip-old-files', `--file=${cwd}.tar`], { cwd })
  execFileSync(process.execPath, ['scripts/build/image.mjs', '--folder', folder], { cwd, stdio: 'pipe' })
  for (const path of [cwd, `${cwd}.tar`]) rmSync(path, { recursive: true })
}

/** Without a commit, the image has these sources. */
export function buildImage(folder: string, commit?: string): void {
  if (commit === undefined) unpackImage(folder)
  else execFileSync('cp', ['-a', cacheImageOf(commit), folder])
  for (const name of ['hosts', 'resolv.conf']) writeFileSync(join(folder, 'etc', name), '')
}

/** The cgroup (version 1) of this process. Those of containers lie below it, so its own limits hold for them too. */
function ownCgroup(controller: string): string {
  const path = new RegExp(`:${controller}(?:,\\w+)?:(.*)`).exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1]
  return join('/sys/fs/cgroup', controller, path ?? '')
}

export const missingForLimits = (): string | false =>
  !existsSync(join(ownCgroup('memory'), 'memory.limit_in_bytes')) && 'limits of containers need cgroups of version 1'

function createCgroups(name: string, { memoryBytes, cores }: NonNullable<ContainerSpec['limits']>): [string, string][] {
  return Object.entries({ 'memory.limit_in_bytes': memoryBytes, 'cpu.cfs_quota_us': cores * 100_000 }).map(
    ([file, value]) => {
      const [controller] = file.split('.')
      const folder = join(ownCgroup(controller), `odradek-${process.pid}-${name}`)
      mkdirSync(folder)
      writeFileSync(join(folder, file), String(value))
      return [controller, folder]
    }
  )
}

export class Container {
  readonly host: TestHost
  readonly main: HostProcess
  /** Resolves when the container has ended and left nothing behind. */
  readonly removed: Promise<void>
  readonly #asUser: readonly string[]
  readonly #cgroups: [controller: string, folder: string][]

  constructor(image: string, host: TestHost, { command, variables, volumes, limits }: ContainerSpec) {
    this.host = host
    this.#cgroups = limits === undefined ? [] : createCgroups(host.name, limits)
    const given = Object.entries({ HOSTNAME: host.name, RESOLV_MULTI: 'on', ...variables }).map((pair) =>
      pair.join('=')
    )
    const environment = [
      '/usr/bin/env',
      '-i',
      '-C',
      `${instructions('WORKDIR').at(-1)}`,
      ...instructions('ENV'),
      ...given
    ]
    this.#asUser = ['unshare', '--cgroup', 'chroot', `--userspec=${instructions('USER')[0]}`, image, ...environment]
    for (const folder of Object.values(volumes)) {
      mkdirSync(folder, { recursive: true })
      chownSync(folder, 1000, 0)
    }
    const mounts = { ...volumes, '/etc/hosts': '/etc/hosts', '/etc/resolv.conf': '/etc/resolv.conf' }
    const setUp = [
      'read -r pid _ </proc/self/stat; echo "container $pid"',
      'mount --bind -o ro "$0" "$0"; cd "$0"',
      'mount -t proc proc proc; mount -t tmpfs -o mode=755 none dev; mount -t tmpfs -o mode=755 none sys',
      'mkdir -m 1777 dev/shm; mknod -m 666 dev/null c 1 3',
      ...Object.entries(mounts).map(([path, source]) => `mount --bind '${source}' '.${path}'`),
      ...this.#cgroups.map(([name, folder]) => `mount --mkdir --bind -o ro '${folder}' sys/fs/cgroup/${name}`)
    ]
    const words = this.#afterSetUp(setUp, image, command ?? JSON.parse(`${instructions('CMD')[0]}`))
    this.main = host.start('unshare', '--pid', '--fork', ...words)
    this.removed = this.main.ended.then(async () => {
      for (const [, folder] of this.#cgroups) await eventually(() => rmdirSync(folder))
    })
  }

  #afterSetUp(lines: readonly string[], image: string, command: readonly string[]): string[] {
    const joins = this.#cgroups.map(([, folder]) => `echo $$ >'${folder}/cgroup.procs'`)
    return ['sh', '-ec', [...lines, ...joins, 'exec "$@"'].join('\n'), image, ...this.#asUser, ...command]
  }

  async #pid(): Promise<number> {
    return Number((await this.main.printed(/^container (\d+)\n/))[1])
  }

  /** As `docker exec`. Rejects unless the command exits with 0. */
  async exec(...command: string[]): Promise<string> {
    const enter = ['nsenter', `--target=${await this.#pid()}`, '--mount', '--net', '--uts', '--pid']
    return await new HostProcess([...enter, ...this.#afterSetUp([], 'sh', command)]).result()
  }

  /** Returns the exit code. */
  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<number | null> {
    if (this.main.isRunning) process.kill(await this.#pid(), signal)
    await this.removed
    return await this.main.ended
  }
}
