// Saves which test files and static checks have passed, so that the full suite can resume and a release can require it.
//
// A result is valid only for the exact inputs that produced it, and the latest result of a file counts. The inputs of a
// test outside the gate are its own file and all files that are not tests. The gate's inputs are all files, because
// some of its checks read the tests.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isTestFile } from './test-files.ts'
import { isInGate } from './tiers.ts'

/** `skipped` means that no test of the file failed, but some did not run. */
export type Outcome = 'passed' | 'skipped' | 'failed'

interface Location {
  readonly checkout: string
  readonly cacheDir: string
}

interface Hashes {
  readonly all: string
  readonly withoutTests: string
  readonly byFile: ReadonlyMap<string, string>
}

export class SavedResults {
  readonly #checkout: string
  readonly #hashes: Hashes
  readonly #file: string

  /** Returns undefined outside a Git checkout, where sources cannot be told from generated files. */
  static open(location: Location): SavedResults | undefined {
    const hashes = hashSources(location.checkout)
    return hashes === undefined ? undefined : new SavedResults(location, hashes)
  }

  private constructor({ checkout, cacheDir }: Location, hashes: Hashes) {
    this.#checkout = checkout
    this.#hashes = hashes
    this.#file = join(cacheDir, 'results', hashes.withoutTests)
    mkdirSync(dirname(this.#file), { recursive: true })
  }

  /** Appends, so that shards can run at the same time. */
  record(names: readonly string[], outcome: Outcome): void {
    appendFileSync(this.#file, names.map((name) => `${this.#key(name)}\t${outcome}\n`).join(''))
  }

  /** Returns the names that have not run, or whose latest outcome is not accepted. */
  remaining(names: readonly string[], accepted: readonly Outcome[] = ['passed']): string[] {
    const lines = existsSync(this.#file) ? readFileSync(this.#file, 'utf8').split('\n') : []
    const outcomes = Object.fromEntries(lines.map((line) => line.split('\t')))
    return names.filter((name) => !accepted.includes(outcomes[this.#key(name)]))
  }

  haveSourcesChanged(): boolean {
    return hashSources(this.#checkout)?.all !== this.#hashes.all
  }

  discard(): void {
    rmSync(this.#file, { force: true })
  }

  #key(name: string): string {
    const { all, byFile } = this.#hashes
    return `${name} ${isTestFile(name) && !isInGate(name) ? byFile.get(name) : all}`
  }
}

function hashSources(checkout: string): Hashes | undefined {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
  const { status, stdout } = spawnSync('git', args, { cwd: checkout, encoding: 'utf8', maxBuffer: 2 ** 26 })
  if (status !== 0 || stdout === '') return undefined

  const files = stdout
    .split('\0')
    .filter((file) => statSync(join(checkout, file), { throwIfNoEntry: false })?.isFile())
    .sort()
  const byFile = new Map(files.map((file) => [file, sha256(readFileSync(join(checkout, file)))]))
  const hashOf = (some: readonly string[]): string =>
    sha256([process.version, ...some.flatMap((file) => [file, byFile.get(file)])].join('\0'))
  return { all: hashOf(files), withoutTests: hashOf(files.filter((file) => !isTestFile(file))), byFile }
}

const sha256 = (content: string | Buffer): string => createHash('sha256').update(content).digest('hex')
