// The bytes follow "Logical Replication Message Formats" in the manual of PostgreSQL.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decode } from '../src/pgoutput.ts'
import { formatLsn, parseLsn } from '../src/position.ts'

const int = (value: number, bytes = 4): string => String.fromCharCode(value).padStart(bytes, '\0')
const message = (body: string) => decode(Buffer.from(`w${int(1, 8)}${int(2, 16)}${body}`, 'latin1'))

test('each message has its own position and parts, and an unknown one is not skipped', () => {
  for (const [body, expected] of [
    [`C\0${int(3, 8)}${int(4, 8)}${int(0, 8)}`, { kind: 'commit', lsn: 4n }],
    [
      `U${int(7)}O\0\x02nt${int(0)}N\0\x02ut${int(2)}\xc3\xa9`,
      { kind: 'row', op: 'u', lsn: 1n, tableId: 7, before: [null, ''], after: [undefined, 'é'] }
    ],
    [`T${int(2)}\x01${int(7)}${int(8)}`, { kind: 'truncate', lsn: 1n, tableIds: [7, 8] }],
    [
      `M\0${int(5, 8)}p\0${int(1)}a`,
      { kind: 'message', isTransactional: false, lsn: 5n, prefix: 'p', content: Buffer.from('a') }
    ],
    [`O${int(6, 8)}far\0`, { kind: 'origin', lsn: 6n, name: 'far' }],
    ['Y', undefined]
  ] as const)
    assert.deepEqual(message(body), expected)
  assert.throws(() => message('S'), /unknown kind S/)
  assert.equal(parseLsn('A/FFFFFFFF'), 0xa_ffff_ffffn)
  assert.equal(formatLsn(0xb_0000_0001n), 'B/1')
})

test('the marked columns are a primary key only under the default identity, and no key under FULL', () => {
  for (const [identity, key, isKeyPrimary] of [
    ['d', ['a'], true],
    ['i', ['a'], false],
    ['f', [], false]
  ] as const) {
    const { relation } = Object(message(`R${int(7)}s\0t\0${identity}\0\x01\x01a\0${int(23)}${int(0)}`))
    assert.deepEqual(relation.key, key)
    assert.equal(relation.isKeyPrimary, isKeyPrimary)
  }
})
