// A Field reads the nodes of a document itself, to keep lines and digits. It must agree with the package `yaml`.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import { LineCounter, parseDocument } from 'yaml'
import type { Problem } from '../src/apply/declarations.ts'
import { Field } from '../src/apply/read/field.ts'

const KEYS = ['a', 'b', 'c', '"<<"', '1', '*key ']
/** Other spellings of the same names, which the parser does not take for duplicates. */
const TWINS: Record<string, string> = { 1: '"1"', '*key ': 'k' }

/** Each map has an anchor, and may merge or contain the earlier ones. */
function generate(random: Prng): { text: string; hasDuplicate: boolean } {
  const anchors: string[] = []
  let hasDuplicate = false
  let count = 0

  const mapOrAlias = (depth: number) =>
    anchors.length > 0 && random.chance(0.8) ? `*${random.pick(anchors)}` : map(depth)
  const value = (depth: number): string => {
    if (depth < 2 && random.chance(0.1)) return random.chance(0.5) ? mapOrAlias(depth + 1) : `[${value(depth + 1)}]`
    return random.pick([`v${count++}`, `"v${count++}"`, `!!str ${count++}`, 'null'])
  }
  function map(depth: number): string {
    const keys = KEYS.filter(() => random.chance(0.35))
    if (depth < 2 && random.chance(0.7)) keys.splice(random.below(keys.length + 1), 0, '<<')

    const repeated = random.chance(0.03) ? keys.find((key) => key === '<<' || key in TWINS) : undefined
    if (repeated !== undefined) keys.push(TWINS[repeated] ?? repeated)
    hasDuplicate ||= repeated !== undefined

    const merged = () =>
      random.chance(0.4) ? mapOrAlias(depth + 1) : `[${mapOrAlias(depth + 1)}, ${mapOrAlias(depth + 1)}]`
    const pairs = keys.map((key) => `${key}: ${key === '<<' ? merged() : value(depth)}`)
    anchors.push(`m${anchors.length}`)
    return `&${anchors.at(-1)} { ${pairs.join(', ')} }`
  }

  const lines = Array.from({ length: 4 }, () => `- ${map(0)}`)
  return { text: ['- &key k', ...lines].join('\n'), hasDuplicate }
}

function toValue(field: Field): unknown {
  if (field.isList) return field.items().map(toValue)
  if (!field.isMap) return field.text() ?? null
  return Object.fromEntries(Array.from(field.entries(), ([name, entry]) => [name, toValue(entry)]))
}

test('anchors and merges are read as YAML defines them, and only a name that is given twice is refused', () => {
  let compared = 0

  for (let seed = 1; seed <= 300; seed++) {
    const { text, hasDuplicate } = generate(createPrng(seed))
    const lineCounter = new LineCounter()
    const document = parseDocument(text, { lineCounter, merge: true })
    assert.deepEqual(document.errors, [], text)

    const problems: Problem[] = []
    const origin = { file: 'f', document, lineCounter, problems }
    const read = toValue(new Field(origin, document.contents, { path: '', offset: 0 }))

    for (const problem of problems) assert.match(problem.text, /is given twice/, `seed ${seed}:\n${text}`)
    if (problems.length > 0) assert.ok(hasDuplicate, `seed ${seed}:\n${text}`)
    else {
      assert.deepEqual(read, document.toJS({ maxAliasCount: -1 }), `seed ${seed}:\n${text}`)
      compared++
    }
  }
  assert.ok(compared > 200, `only ${compared} documents were compared`)
})
