import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findShortage, isDatabaseOutage, isFreeLoss } from '../src/outages.ts'

const error = (message: string, fields: object = {}) => Object.assign(new Error(message), fields)
const refused = error('connect ECONNREFUSED 127.0.0.1:5432', { code: 'ECONNREFUSED' })
const drizzle = (cause: unknown) => error('Failed query: select 1', { query: 'select 1', params: [], cause })
const prisma = (cause: object) =>
  error('Raw query failed', { code: 'P2010', meta: { driverAdapterError: error('adapter', { cause }) } })
const circular: Error = new Error('circular')
circular.cause = circular

const OUTAGES = {
  'a refused connection': refused,
  'a missing Unix socket': error('connect ENOENT', { code: 'ENOENT', syscall: 'connect' }),
  'a closed connection': error('Connection terminated unexpectedly'),
  'a shutdown': error('terminating connection due to administrator command', { code: '57P01' }),
  'a read-only server': error('cannot execute INSERT in a read-only transaction', { code: '25006' }),
  'PgBouncer without a server': error('server conn crashed?', { code: '08P01' }),
  'a refused connection in Drizzle': drizzle(refused),
  'a startup in Drizzle': drizzle(error('the database system is starting up', { code: '57P03' })),
  'an unreachable server in Prisma': prisma({ kind: 'DatabaseNotReachable' }),
  'PgBouncer in Prisma': prisma({ kind: 'postgres', originalCode: '08P01', originalMessage: 'query_wait_timeout' })
}

const FAILURES = {
  'a missing parameter': error('bind message supplies 0 parameters', { code: '08P01' }),
  'a violated constraint in Drizzle': drizzle(error('duplicate key value', { code: '23505' })),
  'a statement timeout': error('canceling statement due to statement timeout', { code: '57014' }),
  'a wrong password': error('password authentication failed', { code: '28P01' }),
  'a raised text that resembles that of pg': error('Connection terminated by the customer', { code: 'P0001' }),
  'an expired transaction of Prisma': error('A query cannot be executed on an expired transaction', { code: 'P2028' }),
  'a failed fetch': new TypeError('fetch failed', { cause: refused }),
  'a missing file': error('open ENOENT', { code: 'ENOENT', syscall: 'open' }),
  'a circular cause': circular,
  'a string': 'ECONNREFUSED',
  null: null
}

test('errors of an unavailable database are outages, even inside those of a library', () => {
  for (const [name, thrown] of Object.entries(OUTAGES)) assert.equal(isDatabaseOutage(thrown), true, name)
})

test('errors that a message or another server can cause are not outages', () => {
  for (const [name, thrown] of Object.entries(FAILURES)) assert.equal(isDatabaseOutage(thrown), false, name)
})

const diskFull = (path: string) => error(`could not extend file "${path}": No space left on device`, { code: '53100' })

test('a full disk counts against a message, unless it is that of a further tablespace', () => {
  const isFree = (path: string, count: number) => isFreeLoss({ error: diskFull(path), wasFrozen: false, count })
  assert.equal(isFree('base/5/16384', 3), true)
  assert.equal(isFree('base/5/16384', 4), false)
  assert.equal(isFree('pg_tblspc/16390/PG_15_202209061/pgsql_tmp/pgsql_tmp4711.0', 4), false)
  assert.equal(isFree('pg_tblspc/16390/PG_15_202209061/5/16391', 1000), true)
})

test('a shortage is recognized in the errors of each library', () => {
  assert.equal(findShortage(drizzle(diskFull('base/5/16384'))), 'disk')
  assert.equal(findShortage(prisma({ kind: 'TooManyConnections' })), 'connections')
  assert.equal(findShortage(error('no more connections allowed (max_client_conn)', { code: '08P01' })), 'connections')
  for (const [name, thrown] of Object.entries(OUTAGES)) assert.equal(findShortage(thrown), undefined, name)
})
