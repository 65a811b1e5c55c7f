// A model-based test of the file source. Programs write whole and partial lines, logs are rotated and deleted, and
// the source stops and starts. Each of these moves one file operation at a time, between the source's own operations.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { createPrng, type Prng } from '@odradek/base'
import { testSeeds } from '@odradek/testkit'
import type { Disk, DiskFile } from '@odradek/world'
import { createMemoryDisk } from '@odradek/world/node'
import { Collector } from './collector.ts'

const STEPS = 60
const KEPT_FILES = 3
const FORMER_FAILURES = [34, 76, 628, 790]
const HEADER = 'time,level,text'

/** Yields wherever the source may run. */
type Moves = AsyncGenerator<void>

interface Rotation {
  readonly method: 'rename' | 'copytruncate'
  readonly compression: 'none' | 'compress' | 'delaycompress'
  readonly isDated: boolean
  readonly folder: string
  /** Each file begins with the same line. */
  readonly hasHeader: boolean
  readonly hasDeletions: boolean
}

/** A program with its log, and the model: the lines of each file that it has written. */
class Program {
  readonly path: string
  readonly files: string[][] = []
  readonly deleted = new Map<string[], { warningsBefore: number; wasKnown: boolean }>()
  readonly #disk: Disk
  readonly #prng: Prng
  readonly #rotation: Rotation
  readonly #collector: Collector
  /** The newest comes first. */
  readonly #rotated: { path: string; lines: string[] }[] = []
  #file!: DiskFile
  #lines: string[] = []
  #unwritten = ''
  #count = 0

  constructor(path: string, disk: Disk, prng: Prng, rotation: Rotation, collector: Collector) {
    this.path = path
    this.#disk = disk
    this.#prng = prng
    this.#rotation = rotation
    this.#collector = collector
  }

  async open(): Promise<void> {
    this.#file = await this.#disk.open(this.path, 'create')
    this.#beginFile()
  }

  async *step(): Moves {
    const choice = this.#prng.below(20)
    if (choice < 10) await this.write(this.#prng.between(1, 6))
    else if (choice < 13) await this.write(1, { isHalf: true })
    else if (choice < 19 || !this.#rotation.hasDeletions) yield* this.#rotate()
    else {
      await this.write(0)
      await this.#disk.unlink(this.path)
      this.#noteDeletion(this.#lines)
      yield
      await this.#file.close()
      await this.open()
    }
  }

  async write(count: number, { isHalf = false } = {}): Promise<void> {
    const lines = Array.from({ length: count }, () => this.#nextLine())
    if (this.#rotation.hasHeader && count > 0 && this.#lines.length === 0) lines.unshift(HEADER)
    this.#lines.push(...lines)
    const text = this.#unwritten + lines.map((line) => line + this.#prng.pick(['\n', '\r\n'])).join('')
    const length = isHalf ? text.length - this.#prng.between(1, 8) : text.length
    this.#unwritten = text.slice(length)
    if (length > 0) await append(this.#file, text.slice(0, length))
  }

  #nextLine(): string {
    return `${this.path} ${this.#count++} ž${'x'.repeat(this.#prng.pick([8, 8, 40, 700]))}`
  }

  #beginFile(): void {
    this.#lines = []
    this.files.push(this.#lines)
  }

  #noteDeletion(lines: string[]): void {
    const { warnings, lines: read } = this.#collector
    const wasKnown = lines.slice(1).some((line) => read.includes(line))
    this.deleted.set(lines, { warningsBefore: warnings.length, wasKnown })
  }

  async *#rotate(): Moves {
    const { method, compression, isDated, folder, hasDeletions } = this.#rotation
    const base = this.path.replace('/logs', folder)
    if (!isDated) {
      for (const [index, file] of [...this.#rotated.entries()].reverse()) {
        const from = file.path
        file.path = from.replace(/\d+(?=(\.gz)?$)/, String(index + 2))
        await this.#disk.rename(from, file.path)
        yield
      }
    }
    if (compression === 'delaycompress' && this.#rotated.length > 0) yield* this.#compress(this.#rotated[0])

    const path = isDated ? `${base}-${20260100 + this.files.length}` : `${base}.1`
    this.#rotated.unshift({ path, lines: this.#lines })
    yield* method === 'rename' ? this.#rename(path) : this.#copyAndTruncate(path)
    if (compression === 'compress') yield* this.#compress(this.#rotated[0])

    for (const { path, lines } of this.#rotated.splice(hasDeletions ? KEPT_FILES : Infinity)) {
      await this.#disk.unlink(path)
      this.#noteDeletion(lines)
    }
  }

  /** The program writes to the renamed file until it is told to reopen its log. */
  async *#rename(path: string): Moves {
    await this.#disk.rename(this.path, path)
    yield
    await (await this.#disk.open(this.path, 'create')).close()
    yield
    await this.write(this.#prng.below(3))
    yield
    if (this.#lines.length > 0 && this.#prng.chance(0.2)) {
      this.#lines.push(this.#nextLine())
      await append(this.#file, this.#lines.at(-1) ?? '')
    }
    await this.#file.close()
    await this.open()
  }

  async *#copyAndTruncate(path: string): Moves {
    // A line may end in the next file, unless a header would land in it or one of its halves may be deleted.
    if (this.#rotation.hasHeader || this.#rotation.hasDeletions) await this.write(0)
    yield* this.#create(path, await this.#disk.readFile(this.path))
    await this.#file.truncate(0)
    this.#beginFile()
    yield
  }

  async *#compress(file: { path: string }): Moves {
    yield* this.#create(`${file.path}.gz`, gzipSync(await this.#disk.readFile(file.path)))
    await this.#disk.unlink(file.path)
    file.path += '.gz'
    yield
  }

  async *#create(path: string, bytes: Buffer): Moves {
    const file = await this.#disk.open(path, 'exclusive')
    yield
    const half = this.#prng.below(bytes.length + 1)
    await file.write(0, [bytes.subarray(0, half)])
    yield
    await file.write(half, [bytes.subarray(half)])
    await file.close()
    yield
  }
}

async function append(file: DiskFile, text: string): Promise<void> {
  await file.write((await file.stat()).size, [Buffer.from(text)])
}

/**
 * A disk that calls `before` ahead of its operations. Compressed files are read ahead, at moments that no seed decides.
 */
function interleaved(disk: Disk, before: () => Promise<void>): Disk {
  const withHook = <T extends object>(target: T, names: readonly string[]): T =>
    new Proxy(target, {
      get(_, name: string) {
        const member = Reflect.get(target, name)
        if (typeof member !== 'function') return member
        return async (...values: unknown[]) => {
          if (names.includes(name)) await before()
          const result = await member.apply(target, values)
          return name === 'open' && !result.path.endsWith('.gz') ? withHook(result, ['read', 'stat']) : result
        }
      }
    })
  return withHook(disk, ['open', 'stat', 'readdir'])
}

function drawRotation(prng: Prng): Rotation {
  return {
    method: prng.pick(['rename', 'copytruncate']),
    compression: prng.pick(['none', 'compress', 'delaycompress']),
    isDated: prng.chance(0.3),
    folder: prng.pick(['/logs', '/logs', '/logs/old']),
    hasDeletions: prng.chance(0.5),
    hasHeader: prng.chance(0.3)
  }
}

/** Returns the number of lines that had to arrive. */
async function live(seed: number): Promise<number> {
  const prng = createPrng(seed)
  const time = { nowMs: Date.UTC(2026, 0, 1) }
  const disk = createMemoryDisk({ hasInodes: true }, () => ++time.nowMs)
  await disk.mkdir('/logs/old')
  const rotation = drawRotation(prng)
  const file = prng.pick(['/logs/a.log', '/logs/*.log', '/l*/*.log*'])
  const raceChance = prng.pick([0, 0.03, 0.3])

  let isOver = false
  let isCalm = true
  const move = async (count: number): Promise<void> => {
    for (let done = 0; done < count && !isOver && !isCalm; done++) isOver = (await moves.next()).done === true
  }
  const settings = { file, 'batch.size': prng.pick(['1', '3', '2000']), 'rotated.folder': rotation.folder.slice(6) }
  const racing = interleaved(disk, () => move(prng.chance(raceChance) ? prng.between(1, 4) : 0))
  const collector = new Collector(racing, settings, time)
  const paths = file.includes('*') ? ['/logs/a.log', '/logs/b.log'] : [file]
  const programs = paths.map((path) => new Program(path, disk, prng, rotation, collector))
  // Only the file under the log's name shows whether a rotation has truncated it.
  const later = rotation.method === 'rename' ? programs.slice(prng.below(2)) : []
  for (const program of programs) if (!later.includes(program)) await program.open()
  const moves = (async function* (): Moves {
    for (const program of later) await program.open()
    for (let step = 0; step < STEPS; step++) {
      yield
      yield* prng.pick(programs).step()
    }
    for (const program of programs) await program.write(1)
  })()

  await collector.run({ onSleep: async () => false, isKilled: prng.chance(0.5) })
  isCalm = false
  await move(prng.pick([0, 60]))
  while (!isOver) {
    await collector.run({
      onSleep: () => move(prng.between(1, 8)).then(() => !isOver && prng.chance(0.9)),
      onBatch: () => prng.chance(0.97)
    })
    await move(prng.pick([0, 5, 60]))
    time.nowMs += prng.pick([0, 60_000])
  }
  await collector.runThrough(() => {
    time.nowMs += 60_000
  })
  return programs.reduce((sum, program) => sum + judge(program, collector), 0)
}

function judge(program: Program, { records, warnings }: Collector): number {
  const read = records.filter(({ partition }) => partition.filename === program.path).map(({ value }) => String(value))
  const written = program.files.flat()

  const spared = new Set([...program.deleted.keys()].flat())
  const isStartOfSpared = (line: string) => warnings.length > 0 && spared.values().some((all) => all.startsWith(line))
  const whole = read.filter((line) => line !== HEADER)
  const expected = written.filter((line) => line !== HEADER && !spared.has(line))
  assert.deepEqual(
    whole.filter((line) => !spared.has(line) && !isStartOfSpared(line)),
    expected
  )
  assert.equal(new Set(whole).size, whole.length, 'a line is doubled')

  const countHeaders = (lines: string[]) => lines.filter((line) => line === HEADER).length
  const kept = program.files.filter((lines) => !program.deleted.has(lines)).flat()
  assert.ok(countHeaders(read) <= countHeaders(written), 'a header is doubled')
  if (program.deleted.size === 0) assert.equal(countHeaders(read), countHeaders(kept))

  for (const [lines, { warningsBefore, wasKnown }] of program.deleted) {
    const isReported = warnings
      .slice(warningsBefore)
      .some((warning) => warning.includes(program.path) && !warning.includes('delaycompress'))
    const lost = lines.filter((line) => line !== HEADER && !whole.includes(line))
    if (wasKnown && !isReported) assert.deepEqual(lost, [], 'lines are lost without a warning')
  }
  return written.length - spared.size
}

test('each line of a log arrives once, whole and in order, and a deleted rest is reported', async () => {
  for (const seed of new Set([...testSeeds(25), ...FORMER_FAILURES])) {
    const required = await live(seed).catch((cause) => assert.fail(new Error(`SEEDS=${seed}`, { cause })))
    assert.ok(required > 0, `SEEDS=${seed} has deleted all lines`)
  }
})
