import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

const root = join(import.meta.dirname, '../..')
const sources = globSync('{packages/*/*/{src,test},test,scripts,bench}/**/*.ts', {
  cwd: join(import.meta.dirname, '../..'),
  exclude: ['**/node_modules/**', '**/generated/**']
}).map((file) => ({ file, text: readFileSync(join(root, file), 'utf8') }))
const filesWith = (pattern: RegExp): string[] =>
  sources.filter(({ text }) => pattern.test(text)).map(({ file }) => file)

const PRIVATE_KEYWORD = /^ +(declare )?private (?!constructor\()/m
/** A block comment directly above a declaration documents that declaration and is not a file head. */
const BLOCK_HEAD = /^(?:#!.*\n)?\/\*(?:(?!\*\/)[\s\S])*\*\/\n(?:\n|import |export (?:type )?[{*]|\/[/*])/

test('private members are #private, except in ConsumerRecord, which users compare with deepEqual', () => {
  assert.deepEqual(filesWith(PRIVATE_KEYWORD), ['packages/libraries/client/src/consumer/record.ts'])
})

test('file heads are // comments', () => {
  assert.match("/**\n * The head.\n */\nimport { a } from './a.ts'\n", BLOCK_HEAD)
  assert.doesNotMatch('/** The limit. */\nconst LIMIT = 1\n/** The rest. */\n\n', BLOCK_HEAD)
  assert.deepEqual(filesWith(BLOCK_HEAD), [])
})
