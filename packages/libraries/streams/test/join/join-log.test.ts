// The store of a join, compared with a plain map of its changelog.
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, rmSync, statSync, truncateSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import { string } from '@odradek/client'
import { testSeeds } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import { createNodeWorld } from '@odradek/world/node'
import type { RecordContext } from '../../src/processor/record.ts'
import { joinStore, windowStore } from '../../src/state/create-store.ts'
import { DiskStorage, deleteStores } from '../../src/state/disk/disk-storage.ts'
import { hashKey, keySeed } from '../../src/state/key-table.ts'
import type { StoreBuilder } from '../../src/state/state-store.ts'
import { MemoryStorage, type TaskStorage } from '../../src/state/task-storage.ts'
import type { WindowStore } from '../../src/state/window-store.ts'
import { VolatileDisk } from './volatile-disk.ts'

const root = mkdtempSync(join(tmpdir(), 'odradek-join-'))
after(() => rmSync(root, { recursive: true, force: true }))
const nodeWorld = createNodeWorld({ logLevel: 'OFF' })
const text = { key: string(), value: string() }

type Store = WindowStore<string, string>
/** `sorted` is the store of 0.11, and `unlogged` has no changelog. */
type Kind = 'join' | 'sorted' | 'unlogged'

interface Change {
  readonly key: string
  readonly time: number
  readonly sequence: number
  readonly value: string | null
}

function encodeKey({ key, time, sequence }: Change): Buffer {
  const suffix = Buffer.alloc(12)
  suffix.writeBigInt64BE(BigInt(time))
  suffix.writeUInt32BE(sequence, 8)
  return Buffer.concat([Buffer.from(key), suffix])
}

function findCollision(): [string, string] {
  const keys = new Map<number, string>()
  for (let count = 0; ; count++) {
    const key = (count * 7919).toString(36).padStart(8, '-')
    const other = keys.get(hashKey(key, keySeed()))
    if (other !== undefined) return [key, other]
    keys.set(hashKey(key, keySeed()), key)
  }
}

/** One store, and the changelog that its callers have produced. */
class Subject {
  readonly folder = mkdtempSync(join(root, 'task'))
  readonly power = new VolatileDisk(nodeWorld.disk)
  readonly changelog: Change[] = []
  readonly retentionMs: number
  readonly #rowsMax: number
  storage!: TaskStorage
  store!: Store

  constructor({ retentionMs = 200_000, rowsMax = 16 } = {}) {
    this.retentionMs = retentionMs
    this.#rowsMax = rowsMax
  }

  /** Returns the position of the store. */
  async open(kind: Kind = 'join', storage?: TaskStorage): Promise<number> {
    const world = { ...nodeWorld, disk: this.power.disk }
    this.storage = storage ?? (await DiskStorage.open(world, this.folder, { joinRowsMax: this.#rowsMax }))
    const options = { ...text, sizeMs: 1, retentionMs: this.retentionMs }
    const builder: StoreBuilder<Store> =
      kind === 'sorted' ? windowStore('s', { ...options, keepsDuplicates: true }) : joinStore('s', options)
    this.store = builder.build()
    this.store.init({
      serdes: {},
      changelogTopic: 'c',
      record: () => partial<RecordContext>({ timestamp: 0 }),
      open: (part) => this.storage.open(builder, part, kind !== 'unlogged'),
      log: (key, value) => {
        const [time, sequence] = [Number(key.readBigInt64BE(key.length - 12)), key.readUInt32BE(key.length - 4)]
        this.changelog.push({ key: String(key.subarray(0, -12)), time, sequence, value: value && String(value) })
      }
    })
    return this.storage.storeOffset('s')
  }

  restore(change: Change): void {
    const value = change.value === null ? null : Buffer.from(change.value)
    this.store.restore({ key: encodeKey(change), value, timestamp: 0, headers: [] })
  }

  /** A store in memory or without a changelog learns its time from its next write. */
  restoreTime(): void {
    if (this.changelog.length > 0) this.restore(this.changelog.reduce((a, b) => (b.time >= a.time ? b : a)))
  }

  async commit(bulkLoading?: ReadonlySet<string>): Promise<void> {
    await this.storage.commitInBackground?.(new Map([['s', this.changelog.length]]), bulkLoading)
  }

  files(): string[] {
    return readdirSync(this.folder).flatMap((name) => (name.includes('.mdb-join-') ? join(this.folder, name) : []))
  }

  /** The unexpired entries, in the order of Java's segments and keys. */
  expected(): Change[] {
    const entries = new Map(this.changelog.map((change) => [encodeKey(change).toString('hex'), change]))
    const oldest = Math.max(...this.changelog.map(({ time }) => time)) - this.retentionMs
    const segment = ({ time }: Change) => Math.floor(time / Math.max(this.retentionMs / 2, 60_000))
    return [...entries]
      .filter(([, { time, value }]) => value !== null && time >= oldest)
      .sort(([keyA, a], [keyB, b]) => segment(a) - segment(b) || (keyA < keyB ? -1 : 1))
      .map(([, change]) => change)
  }

  assertAll(): void {
    const lines = (found: ReturnType<Store['all']>) =>
      Array.from(found, ([{ key, window }, value]) => `${key} ${window.start} ${value}`)
    const expected = this.expected().map(({ key, time, value }) => `${key} ${time} ${value}`)
    assert.deepEqual(lines(this.store.all()), expected)
    assert.deepEqual(lines(this.store.backwardAll()), expected.toReversed())
    assert.deepEqual(lines(this.store.inAnyOrder()).sort(), expected.sort())
  }

  assertRange(key: string, from: number, to: number): void {
    const inRange = this.expected().filter(({ time }) => time >= from && time <= to)
    const expected = inRange.filter((each) => each.key === key).map(({ time, value }) => [time, value])
    assert.deepEqual([...this.store.fetch(key, from, to)], expected)
    assert.deepEqual([...this.store.backwardFetch(key, from, to)], expected.toReversed())
    assert.deepEqual(
      Array.from(this.store.fetch(key, undefined, from, to), ([, value]) => value),
      inRange.filter((each) => each.key >= key).map(({ value }) => value)
    )
  }
}

const KEYS = ['', 'hot', 'hot', 'hot', 'hot', 'hotter', 'x'.repeat(2500), ...findCollision(), ...'abc']

/** Returns a function that makes a few changes, as a task or a restoration would, and then reads. */
function createWriter(subject: Subject, random: Prng): () => void {
  const stepMs = subject.retentionMs / random.pick([5, 50, 2000])
  let [nowMs, count] = [1e12, 0]
  const pickTime = () => nowMs - stepMs * random.pick([0, 0, 0, random.below(5), random.below(100)])

  return () => {
    for (let left = random.below(25); left >= 0; left--) {
      nowMs += stepMs * random.below(2)
      const value = random.below(20) === 0 ? '' : `${count++}`.padEnd(random.pick([1, 1, 1, 700]), '.')
      const earlier = subject.changelog.at(-1 - random.below(60))
      if (earlier === undefined || random.below(5) > 0) subject.store.put(random.pick(KEYS), value, pickTime())
      else {
        const change = { ...earlier, value: random.pick([earlier.value, value, null]) }
        subject.changelog.push(change)
        subject.restore(change)
      }
    }
    const to = pickTime()
    subject.assertRange(random.pick(KEYS), to - stepMs * random.pick([0, 3, 10_000]), to)
  }
}

async function playOnDisk(random: Prng): Promise<void> {
  const subject = new Subject({ retentionMs: random.pick([2000, 200_000]), rowsMax: random.pick([4, 16, 150]) })
  const { changelog, power } = subject
  const write = createWriter(subject, random)
  const kinds: Kind[] = [random.pick(['sorted', 'join']), 'join', 'join', 'join', 'unlogged']
  let committed = 0

  for (const kind of kinds) {
    // Kafka may have committed more than the disk has.
    assert.equal(await subject.open(kind), committed)
    changelog.length = kind === 'unlogged' ? committed : committed + random.below(changelog.length - committed + 1)
    for (const change of changelog.slice(committed)) subject.restore(change)
    if (kind === 'unlogged') subject.restoreTime()
    subject.assertAll()

    for (let round = 0; round < 6; round++) {
      write()
      const position = changelog.length
      const action = random.pick(['nothing', 'blocking', 'background', 'background', 'bulk'])
      if (round > 2 && random.below(3) === 0) power.operationsLeft = random.below(4)
      try {
        if (action === 'blocking') subject.storage.commit(new Map([['s', position]]))
        else if (action !== 'nothing') {
          const writing = subject.commit(new Set(action === 'bulk' && kind === 'join' ? ['s'] : []))
          if (action === 'background' && !subject.storage.isStaged?.('s')) write()
          await writing
          if (action === 'bulk') await subject.commit()
        }
      } catch (error) {
        assert.match(String(error), /the power is off/)
        break
      }
      if (action !== 'nothing') committed = position
      power.operationsLeft = Number.POSITIVE_INFINITY
    }
    subject.assertAll()
    // Closing writes nothing, so it leaves the same files as a kill.
    await subject.storage.close()
    power.cutPower()
  }
}

test('a join store on disk equals a map of its changelog, through kills, power cuts and upgrades', async () => {
  for (const seed of testSeeds(12))
    await playOnDisk(createPrng(seed)).catch((cause) => assert.fail(new Error(`SEEDS=${seed}`, { cause })))
})

test('a join store in memory equals a map of its changelog, and a standby continues from it', async () => {
  for (const seed of testSeeds(4)) {
    const subject = new Subject({ retentionMs: seed % 2 === 0 ? 2000 : 200_000 })
    const write = createWriter(subject, createPrng(seed))
    const [first, second] = [new MemoryStorage(), new MemoryStorage()]
    await subject.open('join', first)
    first.commit(new Map([['s', 0]]))
    for (let round = 0; round < 15; round++) write()
    subject.assertAll()
    assert.equal(first.detach(['s']).size, 0, 'a store with uncommitted entries is not reused')

    first.commit(new Map([['s', subject.changelog.length]]))
    second.attach(first.detach(['s']))
    subject.store.put('uncommitted', 'x', (subject.changelog.at(-1) as Change).time)
    subject.changelog.pop()
    await first.close()
    await subject.open('join', second)
    subject.restoreTime()
    subject.assertAll()
  }
})

async function createFilled(count = 40, options?: ConstructorParameters<typeof Subject>[0]): Promise<Subject> {
  const subject = new Subject(options)
  await subject.open()
  for (let time = 0; time < count; time++) subject.store.put('hot', `${time}`, time)
  await subject.commit()
  return subject
}

test('a join store whose file is missing or truncated starts empty, at the beginning of its changelog', async () => {
  for (const damage of [rmSync, (path: string) => truncateSync(path, statSync(path).size - 1)]) {
    for (const at of [0, 2]) {
      const subject = await createFilled()
      await subject.storage.close()
      damage(subject.files()[at])
      assert.equal(await subject.open(), 0)
      assert.deepEqual([...subject.store.all()], [])
      await subject.storage.close()
    }
  }
})

test('a release without join logs rebuilds the store, and its entries are used after the next upgrade', async () => {
  const subject = await createFilled()
  await subject.storage.close()
  assert.equal(await subject.open('sorted'), 0)
  for (const change of subject.changelog) subject.restore(change)
  await subject.commit()
  await subject.storage.close()

  assert.equal(await subject.open(), 40)
  subject.assertAll()
  await subject.storage.close()
  assert.deepEqual(subject.files(), [])
})

test('a join store whose changelog is disabled moves to another task with all its entries', async () => {
  const [source, target] = [await createFilled(), new Subject()]
  await source.storage.close()
  const [from, to] = await Promise.all([source, target].map(({ folder }) => DiskStorage.open(nodeWorld, folder)))
  from.moveStore('s', to)
  await Promise.all([from.close(), to.close()])

  await target.open('unlogged')
  target.changelog.push(...source.changelog)
  target.assertAll()
  await target.storage.close()
})

test('files are deleted once their expiry is committed, and with the folder', async () => {
  const subject = await createFilled()
  assert.equal(subject.storage.hasDurableEntries?.('s'), true)
  subject.store.put('new', '', 1e6)
  assert.equal(subject.files().length, 3)
  await subject.commit()
  await subject.storage.close()
  assert.equal(subject.files().length, 1)
  await deleteStores(nodeWorld, subject.folder)
  assert.deepEqual(subject.files(), [])
})

test('with a short retention, expired files are dropped before their segment ends', async () => {
  const subject = await createFilled(5000, { retentionMs: 100, rowsMax: 1024 })
  subject.assertAll()
  await subject.storage.close()
  assert.ok(subject.files().length <= 3)
})

test('with a short retention, a store in memory releases large entries soon after they expire', async () => {
  const subject = new Subject({ retentionMs: 1000 })
  const storage = new MemoryStorage()
  await subject.open('join', storage)
  const { joinLog } = storage.open(joinStore('s', { ...text, sizeMs: 1, retentionMs: 1000 }))
  const value = 'x'.repeat(20_000)
  for (let time = 0; time < 59_000; time += 100) subject.store.put(`${time}`, value, time)
  subject.assertAll()
  const keptBytes = joinLog?.unwrittenBytes ?? 0
  assert.ok(keptBytes > 10 * value.length && keptBytes < 50 * value.length, `${keptBytes} bytes are kept`)
})

test('a hot key reads only its matches, other keys read nothing, and a repeated changelog adds nothing', async () => {
  const subject = await createFilled(10_000, { rowsMax: 4096 })
  const { reads } = subject.power
  Object.assign(reads, { count: 0, bytes: 0 })
  for (let key = 0; key < 100; key++) assert.deepEqual([...subject.store.fetch(`cold ${key}`, 0, 10_000)], [])
  assert.equal(reads.count, 0)
  assert.equal([...subject.store.fetch('hot', 4090, 4100)].length, 11)
  assert.ok(reads.bytes < 5000, `${reads.bytes} bytes were read`)

  for (const change of subject.changelog) subject.restore(change)
  assert.equal(subject.storage.unwrittenBytes, 0)
  await subject.storage.close()
})
