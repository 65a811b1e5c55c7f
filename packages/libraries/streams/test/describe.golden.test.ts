// Every program of the goldens prints as it does in Java: the same names, numbers and order.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openGoldens } from '@odradek/testkit'
import { buildOutline, type Outline } from './outline.ts'

interface Described {
  readonly name: string
  readonly optimization: string
  readonly outline: Outline
  readonly describe: string
}

test('describe() of every golden topology equals that of Java', () => {
  const goldens = openGoldens()
  const described = [...goldens.lines<Described>('streams-describe.ndjson.gz')]
  assert.equal(described.length, 114)
  const wrong: string[] = []
  for (const { name, outline, describe } of described) {
    let text: string
    try {
      text = String(buildOutline(outline).describe())
    } catch (error) {
      text = String((error as Error).stack)
    }
    if (text !== describe) wrong.push(`${name} (${outline.optimization})\n${text}\ninstead of\n${describe}`)
  }
  assert.equal(wrong.length, 0, `${wrong.length} differ, the first ones:\n${wrong.slice(0, 6).join('\n')}`)
})
