// The tables, the published figures and the warm-up of the benchmarks, without their loads.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { isSteady } from '../../bench/brokers/steady.ts'
import { toTable } from '../../bench/large-cluster/table.ts'
import { addResult, fillPage, README_FIGURES, type Result, readResults } from '../../bench/published.ts'
import { compareLine, formatTable, type Line, TABLES } from '../../bench/tables.ts'

const root = join(import.meta.dirname, '../..')

test('the benchmark page and the README have the published figures', () => {
  const script = join(root, 'scripts/generate/benchmarks.ts')
  const { status, stderr } = spawnSync(process.execPath, [script, '--check'], { encoding: 'utf8' })
  assert.equal(status, 0, stderr)

  const page = readFileSync(join(root, 'docs/concepts/benchmarks.md'), 'utf8')
  for (const table of Object.keys(TABLES)) assert.ok(page.includes(`<!-- npm run bench: ${table} -->`), table)
})

test("the README's figures are lines of their tables", () => {
  const lines = Object.values(readResults()).flatMap((result) => result.lines)
  for (const [, table, label] of README_FIGURES) {
    const labels = lines.filter((line) => line.table === table).map((line) => line.label)
    assert.ok(labels.length === 0 || labels.includes(label), label)
  }
})

test('a line is compared with its best peer round by round, and a variant gets a line of its own', () => {
  const values = {
    Odradek: [200, 400, 900],
    'Odradek, two': [300, 600, 1200],
    slow: [50, 50, 50],
    fast: [100, 400, 300]
  }
  assert.deepEqual(formatTable('request-rate', [{ table: 'request-rate', label: 'a', values }]).split('\n'), [
    '| requests per second | Odradek | slow | fast | ratio |',
    '| --- | --- | --- | --- | --- |',
    '| a | 400 | 50 | 300 | 2.00× (1.00–3.00) |',
    '| a, two | 600 | 50 | 300 | 3.00× (1.50–4.00) |'
  ])
  assert.equal(compareLine({ table: 'request-cpu', label: 'a', values })[0].bestPeer, 'slow')
})

test('a lower rate and a higher cost are both slowdowns, and a turn can miss its limit', () => {
  const compare = (table: Line['table'], own: number) =>
    compareLine({ table, label: 'a', values: { Odradek: [own], old: [20] } })[0]
  assert.deepEqual([compare('request-rate', 10).slowdowns, compare('request-cpu', 40).slowdowns], [[2], [2]])
  assert.deepEqual(
    [25, 26].map((ms) => compare('consumer-stalls', ms).isOverLimit),
    [false, true]
  )
})

test('neither an older build nor an unmarked trial is published, and each machine is stated', () => {
  const create = (own: number, isTrial: boolean, machine = 'small'): Result => {
    const lines: Line[] = [{ table: 'client', label: 'a', values: { Odradek: [own], old: [7] } }]
    return { date: '2027-01-01', machine, versions: ['Node 26'], isTrial, lines }
  }
  const order = ['first', 'second']
  let results = addResult({ removed: create(1, false) }, 'second', create(2, false), order)
  results = addResult(results, 'second', create(3, true), order)
  results = addResult(results, 'first', create(4, true, 'large'), order)

  assert.deepEqual(
    Object.values(results).map(({ lines }) => lines[0].values),
    [{ Odradek: [4] }, { Odradek: [2] }]
  )
  const setup = fillPage('<!-- npm run bench: setup -->stale<!-- end -->', results)
  assert.match(setup, /large, for `first`; small, for `second`/)
  assert.match(setup, /Do not rely on these rows.*: `first`\./)
  assert.doesNotMatch(setup, /stale/)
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
