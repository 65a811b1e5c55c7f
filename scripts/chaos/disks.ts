// A small file system of a machine's own, which can be filled, frozen and wiped: ext4 in a file where the user may
// mount one, else tmpfs.
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const DISK_MB = 192

export class MachineDisk {
  /** The log directory. */
  readonly data: string
  readonly canFreeze: boolean
  readonly #mountPoint: string
  #freezer: ChildProcess | undefined

  constructor(mountPoint: string) {
    this.#mountPoint = mountPoint
    this.data = join(mountPoint, 'data')
    mkdirSync(mountPoint, { recursive: true })
    const mountExt4 = `command -v fsfreeze && mkfs.ext4 -q -m 0 "$0.image" ${DISK_MB}M && mount -o loop "$0.image" "$0"`
    this.canFreeze = spawnSync('sh', ['-c', mountExt4, mountPoint]).status === 0
    if (!this.canFreeze) execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${DISK_MB}m`, 'tmpfs', mountPoint])
  }

  fill(): void {
    const { bavail, bsize } = statfsSync(this.#mountPoint)
    try {
      writeFileSync(join(this.#mountPoint, 'filler'), Buffer.alloc(bavail * bsize))
    } catch (error) {
      // The node may have filled the disk first.
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
    }
  }

  free(): void {
    rmSync(join(this.#mountPoint, 'filler'), { force: true })
  }

  /** The shell thaws the disk when its input ends, so also when this process is killed. */
  freeze(): void {
    if (!this.canFreeze) throw new Error(`${this.#mountPoint} cannot be frozen`)
    const script = 'fsfreeze --freeze "$0" && { read -r _; fsfreeze --unfreeze "$0"; }'
    this.#freezer = spawn('sh', ['-c', script, this.#mountPoint], {
      detached: true,
      stdio: ['pipe', 'ignore', 'inherit']
    })
  }

  async thaw(): Promise<void> {
    const freezer = this.#freezer
    if (freezer === undefined) return
    this.#freezer = undefined
    freezer.stdin?.end()
    if (freezer.exitCode === null) await once(freezer, 'exit')
    if (freezer.exitCode !== 0) throw new Error(`fsfreeze has failed for ${this.#mountPoint}`)
  }

  wipe(): void {
    rmSync(this.data, { recursive: true })
  }

  remove(): void {
    execFileSync('umount', ['--lazy', this.#mountPoint])
  }
}
