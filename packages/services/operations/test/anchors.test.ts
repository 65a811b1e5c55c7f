import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Alias, LineCounter, parseDocument } from 'yaml'
import type { Problem } from '../src/apply/declarations.ts'
import { Field } from '../src/apply/read/field.ts'

function read(text: string) {
  const lineCounter = new LineCounter()
  const document = parseDocument(text, { lineCounter, merge: true })
  const problems: Problem[] = []
  const origin = { file: 'a.yaml', document, lineCounter, problems }
  return { root: new Field(origin, document.contents, { path: '', offset: 0 }), problems }
}

test('an alias takes the last anchor before it, without a search of the document', (t) => {
  const search = t.mock.method(Alias.prototype, 'resolve')
  const { root } = read('[&a one, *a, &a two, *a, [*a]]')
  assert.equal(root.json(), '["one","one","two","two",["two"]]')
  assert.deepEqual(root.items()[4].strings()[0].value, 'two')
  assert.equal(search.mock.callCount(), 0)
})

test('a value that contains itself or expands exponentially is refused', () => {
  const levels = Array.from({ length: 60 }, (_, at) => `&a${at + 1} [*a${at}, *a${at}]`)
  for (const text of ['&self { a: [*self] }', `[&a0 x, ${levels.join(', ')}]`]) {
    const { root, problems } = read(text)
    assert.equal(root.json(), undefined)
    assert.match(problems[0].text, /must be given as text/)
  }
})
