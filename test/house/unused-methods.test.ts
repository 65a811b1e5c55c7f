import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { findUnusedMethods, readProject } from '../../scripts/check/unused-methods.ts'

test('every public method of a class is named by code or a page, or by a test of a library', () => {
  assert.deepEqual(findUnusedMethods(readProject(join(import.meta.dirname, '../..'))), [])
})

test('a method without a caller is found', () => {
  const source = 'export class A {\n  called(): void {}\n  async forgotten<T>(): Promise<T> {}\n  #own() {}\n}\n'
  const texts = new Map(
    Object.entries({ 'packages/node/a/src/a.ts': source, 'packages/node/b/src/b.ts': 'a.called()' })
  )
  assert.deepEqual(findUnusedMethods(texts), ['packages/node/a/src/a.ts: forgotten'])
})

test('a test counts as the caller of a getter and of a method of a library, and of no other method', () => {
  const source = 'export class A {\n  fence(): void {}\n  get size(): number {}\n}\n'
  const unusedIn = (name: string) =>
    findUnusedMethods(
      new Map([
        [`packages/node/${name}/src/a.ts`, source],
        [`packages/node/${name}/test/a.test.ts`, 'a.fence(a.size)']
      ])
    )
  assert.deepEqual([unusedIn('broker'), unusedIn('client')], [['packages/node/broker/src/a.ts: fence'], []])
})
