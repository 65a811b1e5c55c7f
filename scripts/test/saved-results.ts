// Saves which test files and static checks have passed, so that the full suite can resume and a release can require it.
// A result is valid only for the exact sources that produced it, and the latest result of a file counts.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** `skipped` means that no test of the file failed, but some did not run. */
export type Outcome = 'passed' | 'skipped' | 'failed'

interface Location {
  readonly checkout: string
  readonly cacheDir: string
}

export class SavedResults {
  readonly #checkout: string
  readonly #fingerprint: string
  readonly #file: string

  /** Returns undefined outside a Git checkout, where sources cannot be told from generated files. */
  static open(location: Location): SavedResults | undefined {
    const fingerprint = fingerprintSources(location.checkout)
    return fingerprint === undefined ? undefined : new SavedResults(location, fingerprint)
  }

  private constructor({ checkout, cacheDir }: Location, fingerprint: string) {
    this.#checkout = checkout
    this.#fingerprint = fingerprint
    this.#file = join(cacheDir, 'results', fingerprint)
    mkdirSync(dirname(this.#file), { recursive: true })
  }

  /** Appends, so that shards can run at the same time. */
  record(names: readonly string[], outcome: Outcome): void {
    appendFileSync(this.#file, names.map((name) => `${name}\t${outcome}\n`).join(''))
  }

  /** Returns the names that have not run, or whose latest outcome is not accepted. */
  remaining(names: readonly string[], accepted: readonly Outcome[] = ['passed']): string[] {
    const lines = existsSync(this.#file) ? readFileSync(this.#file, 'utf8').split('\n') : []
    const outcomes = Object.fromEntries(lines.map((line) => line.split('\t')))
    return names.filter((name) => !accepted.includes(outcomes[name]))
  }

  haveSourcesChanged(): boolean {
    return fingerprintSources(this.#checkout) !== this.#fingerprint
  }

  discard(): void {
    rmSync(this.#file, { force: true })
  }
}

function fingerprintSources(checkout: string): string | undefined {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
  const { status, stdout } = spawnSync('git', args, { cwd: checkout, encoding: 'utf8', maxBuffer: 2 ** 26 })
  if (status !== 0 || stdout === '') return undefined

  const hash = createHash('sha256').update(process.version)
  for (const file of stdout.split('\0').sort()) {
    const path = join(checkout, file)
    const stat = statSync(path, { throwIfNoEntry: false })
    if (stat?.isFile()) hash.update(`${file}\0${stat.size}\0`).update(readFileSync(path))
  }
  return hash.digest('hex')
}
