// Saves which test files and static checks have passed, so that the full suite can resume and a release can require it.
//
// A result is valid only for the exact inputs that produced it (inputs.ts), and the latest result of a file counts.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readWithoutVersion } from '../generate/version.ts'
import { classifyFile, type Input, TestInputs } from './inputs.ts'

/** `skipped` means that no test of the file failed, but some did not run. */
export type Outcome = 'passed' | 'skipped' | 'failed'

interface Location {
  readonly checkout: string
  readonly cacheDir: string
}

interface Snapshot {
  readonly codeHash: string
  /** Changes with every input of the test file or static check. */
  key(name: string): string
}

export class SavedResults {
  readonly #checkout: string
  readonly #snapshot: Snapshot
  readonly #file: string
  readonly #recorded = new Set<string>()

  /** Returns undefined outside a Git checkout, where sources cannot be told from generated files. */
  static open(location: Location): SavedResults | undefined {
    const snapshot = takeSnapshot(location.checkout)
    return snapshot === undefined ? undefined : new SavedResults(location, snapshot)
  }

  private constructor({ checkout, cacheDir }: Location, snapshot: Snapshot) {
    this.#checkout = checkout
    this.#snapshot = snapshot
    this.#file = join(cacheDir, 'results', snapshot.codeHash)
    mkdirSync(dirname(this.#file), { recursive: true })
  }

  /** Appends, so that shards can run at the same time. */
  record(names: readonly string[], outcome: Outcome): void {
    for (const name of names) this.#recorded.add(name)
    appendFileSync(this.#file, names.map((name) => `${this.#snapshot.key(name)}\t${outcome}\n`).join(''))
  }

  /** Returns the names that have not run, or whose latest outcome is not accepted. */
  remaining(names: readonly string[], accepted: readonly Outcome[] = ['passed']): string[] {
    const lines = existsSync(this.#file) ? readFileSync(this.#file, 'utf8').split('\n') : []
    const outcomes = Object.fromEntries(lines.map((line) => line.split('\t')))
    return names.filter((name) => !accepted.includes(outcomes[this.#snapshot.key(name)]))
  }

  /** Withdraws the results of this run whose inputs have been edited since it began, and returns their names. */
  withdrawOutdated(): string[] {
    const current = takeSnapshot(this.#checkout)
    const outdated = [...this.#recorded].filter((name) => current?.key(name) !== this.#snapshot.key(name))
    this.record(outdated, 'failed')
    return outdated
  }

  discard(): void {
    rmSync(this.#file, { force: true })
  }
}

function takeSnapshot(checkout: string): Snapshot | undefined {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
  const { status, stdout } = spawnSync('git', args, { cwd: checkout, encoding: 'utf8', maxBuffer: 2 ** 26 })
  if (status !== 0 || stdout === '') return undefined

  const files = stdout
    .split('\0')
    .filter((file) => statSync(join(checkout, file), { throwIfNoEntry: false })?.isFile())
    .sort()
  const withoutVersion = readWithoutVersion(checkout)
  const scripts = new Map<string, string>()
  const parts = new Map<Input, string[]>([['code', [process.version]]])
  for (const file of files) {
    const content = readFileSync(join(checkout, file))
    if (/\.(ts|m?js)$/.test(file)) scripts.set(file, String(content))

    const rest = withoutVersion.get(file)
    for (const input of classifyFile(file)) parts.getOrInsert(input, []).push(file, sha256(rest ?? content))
    if (rest !== undefined) parts.getOrInsert('version', []).push(file, sha256(content))
  }

  const hashes = Object.fromEntries(parts.entries().map(([input, lines]) => [input, sha256(lines.join('\0'))]))
  const inputs = new TestInputs(scripts)
  const key = (name: string): string =>
    `${name} ${sha256([scripts.get(name), ...inputs.list(name).map((input) => hashes[input])].join('\0'))}`
  return { codeHash: hashes.code, key }
}

const sha256 = (content: string | Buffer): string => createHash('sha256').update(content).digest('hex')
