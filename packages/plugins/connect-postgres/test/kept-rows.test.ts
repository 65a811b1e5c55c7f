import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { warnOfKeptRows } from '../src/sink/generations/transitions.ts'

test('a requested snapshot that is written in place warns of stale rows, and other snapshots do not', () => {
  const warnings: string[] = []
  const write = (headers: { name: string }[]): void =>
    warnOfKeptRows(
      partial({ settings: { canTruncate: true }, warn: (text: string) => warnings.push(text) }),
      'items',
      partial({ record: { topic: 'shop.public.items', headers }, generation: { id: 1 } })
    )

  write([])
  assert.equal(warnings.length, 0)
  write([{ name: 'odradek.requested' }])
  assert.match(warnings.join(), /^items keeps any rows .* --truncate/)
})
