import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

const root = join(import.meta.dirname, '../..')

// The formatter leaves two forms: both heads in one line, or the inner head below the `)` that ends the outer one.
const HEAD = String.raw`(?:if|for|for await|while) \(`
const OUTER = String.raw`(?:\} )?(?:else )?${HEAD}`
const IN_ONE_LINE = String.raw`^ *${OUTER}.*\) ${HEAD}`
const IN_TWO_LINES = String.raw`^( *)(?:${OUTER}.*)?\)\n\1  ${HEAD}`
const WITHOUT_BRACES = new RegExp(`${IN_ONE_LINE}|${IN_TWO_LINES}`, 'gm')

/** The numbers of the lines where a loop or condition has another one as its body. */
function findBareNesting(text: string): number[] {
  return Array.from(text.matchAll(WITHOUT_BRACES), ({ index }) => text.slice(0, index).split('\n').length)
}

test('a loop or condition around another one has braces', () => {
  const files = globSync('packages/*/*/src/**/*.ts', { cwd: root, exclude: ['**/generated/**'] })
  const places = files.flatMap((file) =>
    findBareNesting(readFileSync(join(root, file), 'utf8')).map((line) => `${file}:${line}`)
  )
  assert.deepEqual(places, [])
})

test('the check of braces finds nesting in one line and in several', () => {
  assert.deepEqual(findBareNesting('a()\nfor (const b of c) if (b) d()'), [2])
  assert.deepEqual(findBareNesting('if (a)\n  while (b) c()'), [1])
  assert.deepEqual(findBareNesting('if (\n  a\n)\n  for (const b of c) d()'), [3])
  assert.deepEqual(findBareNesting('for (const b of c) {\n  if (b) d()\n}\nif (a) b()\nelse if (c) d()'), [])
})
