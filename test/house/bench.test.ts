// The command line and the table of the benchmark, without its loads.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseOptions } from '../../bench/options.ts'
import { rowsOf, tablesOf } from '../../bench/report.ts'
import { isSteady } from '../../bench/warm/steady.ts'

test('a wrong argument is refused by name, before a result can be replaced', () => {
  for (const rounds of ['abc', '0', '-1', '1.5'])
    assert.throws(() => parseOptions(['--short', `--rounds=${rounds}`]), /--rounds is/)
  assert.throws(() => parseOptions(['--kinds', 'apache,kafka']), /--kinds/)
  assert.throws(() => parseOptions(['--name', '../x']), /--name/)
  assert.throws(() => parseOptions(['--shrot']), /--shrot/)
})

test('arguments take precedence over --short, also before it', () => {
  const { name, rounds, quick } = parseOptions(['--name', 'short-before', '--short'])
  assert.deepEqual([name, rounds, quick], ['short-before', 1, true])
})

test('the table has medians with their spread, the verdict, and the change since an earlier run', () => {
  const scenario = { name: 'load', targets: { speed: { atLeast: 1.3 }, cpu: { atMost: 0.8 } } }
  const rounds = (...speeds: number[]) => speeds.map((speed) => ({ speed, cpu: 2 }))
  const rows = rowsOf(scenario, { apache: rounds(100, 300, 200), odradek: rounds(500, 250, 300) })
  const lines = tablesOf(rows, rowsOf(scenario, { odradek: rounds(150) })).split('\n')
  assert.deepEqual(lines.slice(4, 6), [
    '| speed | 200 (100–300) | 300 (250–500) | 1.5 | ≥ 1.3× met | 150 | 2 |',
    '| cpu | 2 (2–2) | 2 (2–2) | 1 | ≤ 0.8× missed | 2 | 1 |'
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
