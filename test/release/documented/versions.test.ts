import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { ROOT } from '../releases.ts'
import { BREAKS, type Break, REMOVED_NAMES } from './breaks.ts'
import { isChecked } from './programs.ts'
import { createVersions, hasEntry, reword } from './versions.ts'

test('every listed break has a changelog entry with a step, and a check that runs', () => {
  const changelog = readFileSync(join(ROOT, 'CHANGELOG.md'), 'utf8')
  const entries = [...BREAKS.map(({ entry }) => entry), ...Object.keys(REMOVED_NAMES)]
  assert.deepEqual(
    entries.filter((entry) => !hasEntry(changelog, entry)),
    []
  )
  assert.deepEqual(
    BREAKS.filter((listed) => !isChecked(listed)),
    []
  )
})

test('only an unreleased entry with a step counts', () => {
  const changelog = '## 2.0 (unreleased)\n- **A.** Step: x.\n- **B.** Not **C.**\n## 1.0\n- **D.** Step: y.\n'
  assert.deepEqual(
    ['A.', 'B.', 'C.', 'D.', 'A'].filter((entry) => hasEntry(changelog, entry)),
    ['A.']
  )
})

test('each break of a check is left out once, and the steps of other checks always apply', () => {
  const toBreak = (from: string, check: Break['check']) => ({
    entry: from,
    page: '',
    check,
    step: [{ from, to: '$&' }]
  })
  const breaks = [toBreak('a', 'snippets'), toBreak('b', 'snippets'), toBreak('c', 'types')]
  assert.deepEqual(createVersions('a b c', breaks, 'snippets'), {
    upgraded: '$& $& $&',
    incomplete: [
      { entry: 'a', text: 'a $& $&' },
      { entry: 'b', text: '$& b $&' }
    ]
  })
  assert.throws(() => createVersions('a b', breaks, 'snippets'), /does not contain/)
})

test('a rewording changes output, but no command or file', () => {
  const page = (output: string) =>
    `\`\`\`js\nsent\n\`\`\`\n\`\`\`console\n$ echo \\\n  sent\n${output}\n$ ls sent\n\`\`\`\n`
  assert.equal(reword(page('1 sent'), { from: 'sent', to: 'written' }), page('1 written'))
  assert.throws(() => reword(page('1 sent'), { from: 'echo', to: 'printf' }), /No output/)
})
