import assert from 'node:assert/strict'
import { test } from 'node:test'
import { toQuery } from '../src/adapters.ts'

test('a transaction of Prisma 8 is not mistaken for a client of pg, although it has query()', () => {
  assert.throws(() => toQuery({ orm: {}, toSql() {}, query() {} }), { code: 'INVALID_CONFIG', message: /Prisma 8/ })
})
