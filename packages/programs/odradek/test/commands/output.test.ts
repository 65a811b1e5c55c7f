import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parse } from 'yaml'
import type { CommandIo } from '../../src/commands/support/io.ts'
import { type Listing, print } from '../../src/commands/support/output.ts'

function toYaml(rows: Listing['rows']): string {
  const texts: string[] = []
  print({ rows, columns: [] }, 'yaml', { out: (more: string) => void texts.push(more) } as CommandIo)
  return texts.join('')
}

test('YAML has one line for each field, and no aliases', () => {
  const isr = [1, 2]
  const long = 'line\n\tat = '.repeat(30)
  const rows = [{ name: 'orders', replicas: isr, isr, gone: undefined, leader: null, configs: {}, long }]
  const list = '\n    - 1\n    - 2\n'
  assert.equal(
    toYaml(rows),
    `- name: orders\n  replicas:${list}  isr:${list}  leader: null\n  configs: {}\n  long: ${JSON.stringify(long)}\n`
  )
  assert.equal(toYaml([]), '[]\n')
})

test('strings stay strings in both versions of YAML', () => {
  const numbers = ['010', '0o14', '1e3', '1_000', '12:30', '.inf', '2026-01-01', '2026-01-01T10:00:00.000Z']
  const others = ['no', 'y', 'null', '~', '', '<<', '*', 'a: b', 'a #b', ' a', 'a\nb\n', '\u001b[0m', '---']
  const rows = [...numbers, ...others].map((text) => ({ [text]: text }))
  for (const version of ['1.1', '1.2'] as const) assert.deepEqual(parse(toYaml(rows), { version }), rows)
})
