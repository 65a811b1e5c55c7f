import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { SplittableRandom } from '@odradek/java'
import { dateFormat } from '../../src/perf/date-format.ts'
import { filePayloads, randomKeys, randomPayloads } from '../../src/perf/payloads.ts'
import { ProducerStats } from '../../src/perf/producer-stats.ts'
import { Throttle } from '../../src/perf/throttle.ts'
import { AckPattern, parseAckPattern } from '../../src/tool/ack-pattern.ts'
import { memoryIo } from '../support/memory-io.ts'

test('random payloads are capital letters, differ from record to record and are never reused', () => {
  const payloads = randomPayloads(1000)
  const kept = Array.from({ length: 3000 }, (_, index) => payloads(index) as Buffer)
  const copies = kept.map(String)
  for (let index = 0; index < 3000; index++) payloads(index)
  assert.deepEqual(kept.map(String), copies)
  assert.equal(new Set(copies).size, copies.length)
  assert.ok(copies.every((text) => /^[A-Z]{1000}$/.test(text)))
  assert.equal(new Set(copies.join('')).size, 26)
})

test("a seed gives the keys of Kafka 4.4's tool, and letters of its own", () => {
  const first = (seed: bigint, range: number, letterCount: number) =>
    [0, 1, 2, 3, 4, 5].map(randomKeys(new SplittableRandom(seed), { range, letterCount })).join(' ')
  assert.equal(first(0n, 16, 0), '13 9 11 2 10 5')
  assert.equal(first(-42n, 1000, 7), '722 718 779 870 960 983')
  // Java drew one of three payloads before each key. A third of the numbers is drawn again for this range.
  assert.equal(first(2n ** 63n - 1n, 1_500_000_000, 1), '229072926 536403562 1167737962 961575308 1218906343 757347753')
  const letters = [0n, 1n, 1n << 40n, 1n].map((seed) => String(randomPayloads(20, seed)(0)))
  assert.equal(new Set(letters).size, 3)
  assert.deepEqual(letters[1], letters[3])
})

test('a pattern acknowledges by offset, and moves on for a renewed record until it has ended', () => {
  const pattern = new AckPattern(parseAckPattern('accept, Renew,renew,release,'))
  const next = (offset: number, partition = 0) => pattern.next({ partition, offset })
  const complete = (...offsets: number[]) => pattern.complete({ topic: 't', partition: 0, offsets })
  assert.deepEqual([next(0), next(4), next(5)], ['accept', 'accept', 'renew'])
  assert.deepEqual(complete(0, 4, 5, 6), { ACCEPT: 2, RENEW: 1 })
  assert.deepEqual([next(5), next(5, 1), next(5)], ['renew', 'renew', 'release'])
  assert.deepEqual([complete(5), complete(5), next(5)], [{ RELEASE: 1 }, {}, 'renew'])
  assert.throws(() => parseAckPattern('accept,,reject'), /No enum constant/)
})

test('payloads of a file are split at its delimiter', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'payloads-'))
  t.after(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'p.txt'), 'one;two;;three;')
  const io = memoryIo({ cwd: folder })
  const payloads = filePayloads('p.txt', ';', new SplittableRandom(0n), io)
  assert.equal(io.stdout(), `Reading payloads from: ${join(folder, 'p.txt')}\nNumber of records read: 4\n`)
  const seen = new Set(Array.from({ length: 500 }, (_, index) => String(payloads(index))))
  assert.deepEqual([...seen].sort(), ['', 'one', 'three', 'two'])
  assert.throws(() => filePayloads('none.txt', ';', new SplittableRandom(0n), io), {
    message: 'File does not exist or empty file provided.'
  })
})

test('statistics report counts, averages and percentiles', () => {
  const io = memoryIo()
  const stats = new ProducerStats({ recordCount: 1000, reportingIntervalMs: 3_600_000, isSteadyState: true, io })
  const now = Date.now()
  for (let latency = 1000; latency >= 1; latency--) stats.record(latency, 100, now)
  stats.printTotal()
  assert.match(
    io.stdout(),
    /^1000 steady state records sent, \S+ records\/sec \(\S+ MB\/sec\), 500\.50 ms avg latency, 1000\.00 ms max latency, 501 ms 50th, 951 ms 95th, 991 ms 99th, 1000 ms 99\.9th\.\n$/
  )
})

test('statistics report each interval with its records', () => {
  const io = memoryIo()
  const stats = new ProducerStats({ recordCount: 10, reportingIntervalMs: 1000, isSteadyState: false, io })
  stats.record(4, 100, Date.now())
  stats.record(8, 100, Date.now() + 1000)
  stats.record(2, 100, Date.now())
  assert.match(
    io.stdout(),
    /^2 records sent, [\d.a-z]+ records\/sec \([\d.a-z]+ MB\/sec\), 6\.0 ms avg latency, 8\.0 ms max latency\.\n$/i
  )
})

test('a throttle limits a sender to its rate, and without one the event loop still gets its turn', async () => {
  const [count, perSecond] = [60, 1000]
  const start = Date.now()
  const throttle = new Throttle(perSecond, start)
  for (let index = 0; index < count; index++) await throttle.after(index, Date.now())
  const elapsed = Date.now() - start
  assert.ok(elapsed >= (count / perSecond) * 1000 * 0.8, `${elapsed} ms`)
  const free = new Throttle(-1, start)
  assert.equal(free.after(1, start), undefined)
  assert.notEqual(free.after(2, start + 1000), undefined)
})

test("times are formatted by Java's patterns", () => {
  const at = new Date(2026, 10, 3, 14, 5, 9, 7).getTime()
  const cases = [
    ['yyyy-MM-dd HH:mm:ss:SSS', '2026-11-03 14:05:09:007'],
    ["yy/M/d 'at' h:m a", '26/11/3 at 2:5 PM'],
    ["EEE, d MMM yyyy ''kk''", "Tue, 3 Nov 2026 '14'"],
    ['EEEE MMMM D u', 'Tuesday November 307 2']
  ]
  for (const [pattern, expected] of cases) assert.equal(dateFormat(pattern)(at), expected)
  assert.throws(() => dateFormat('yyyy b'), { message: "Illegal pattern character 'b'" })
})
