// The tables and the warm-up of the benchmarks, without their loads.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { toTable } from '../../bench/large-cluster/table.ts'
import { linesOf, type Party, table } from '../../bench/warm/report.ts'
import { LOADS } from '../../bench/warm/rows.ts'
import type { Pass } from '../../bench/warm/sample.ts'
import { isSteady } from '../../bench/warm/steady.ts'

test('compared with Apache Kafka, a line has the ratio of the medians, its verdict and its own floor', () => {
  const [load] = LOADS
  const passes = (...times: number[]): Pass[] =>
    times.map((seconds) => new Map([[load.name, { amount: 1200, seconds, cpuSeconds: seconds * 0.012 }]]))
  const rounds = new Map<Party, Pass[]>([
    ['Apache Kafka', passes(6, 12, 4)],
    ['Odradek', passes(4)],
    ['two cores', passes(3)],
    ['floor', passes(2)],
    ['two floors', passes(1)]
  ])
  assert.deepEqual(table(linesOf(load, rounds), 'other').split('\n').slice(2, 5), [
    '| requests of one record: a second | 300 | 200 (100–300) | 1.50× | ≥ 1.5×, met | 600 |',
    '| requests of one record: CPU µs each | 40 | 60 (40–120) | 0.67× | ≤ 0.5×, **missed** | 20 |',
    '| requests of one record, `--cores 2`: a second | 400 | 200 (100–300) | 2.00× | ≥ 2.5×, **missed** | 1200 |'
  ])
})

test('a warm-up ends when the costs have stopped falling, whatever single passes do', () => {
  const measured = [5.62, 2.12, 1.5, 1.43, 1.58, 1.48, 1.37, 1.23, 1.22, 1.15, 1.16, 1.27, 1.04, 0.963, 1.19, 1.34]
  assert.equal(
    measured.findIndex((_, pass) => isSteady(measured.slice(0, pass + 1))),
    14
  )
  assert.equal(isSteady([1.07, 1.06, 1.05, 1.04, 1.03, 1.02, 1.01, 1]), false)
  assert.equal(isSteady([1.1, 1, 1.2, 1.1, 1.2, 0.8, 1.1, 1.15]), true)
})

test('a row of the large cluster misses by its stall or by the ratio that its growth allows, or shows its failure', () => {
  const figures = (cpuMs: number, stallMs = 1) => ({
    cpuMs,
    stallMs,
    collectionMs: 400,
    heapMegabytes: 1,
    toolCpuMs: undefined,
    waitMs: undefined
  })
  const verdict = (line: Partial<Parameters<typeof toTable>[0][number]>) =>
    toTable([{ name: 'work', growth: 10, small: figures(100), large: figures(1500, 150), ...line }])
      .split('|')
      .at(-2)
      ?.trim()

  assert.equal(verdict({}), '')
  assert.equal(verdict({ large: figures(1501, 151) }), 'stall, ratio of 15')
  assert.equal(verdict({ large: figures(1500, 151), isStartup: true }), '')
  assert.equal(verdict({ growth: 1, large: figures(201) }), 'ratio of 2')
  assert.equal(verdict({ small: new Error('no response') }), 'the small cluster failed: no response')
})
