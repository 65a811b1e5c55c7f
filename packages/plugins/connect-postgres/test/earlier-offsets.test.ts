// A stopped source retains WAL, so what an offset of an earlier release does not record must not stop it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ConnectObject, SourceContext } from '@odradek/connect'
import type { World } from '@odradek/world'
import { checkTableExclusions } from '../src/exclusions.ts'
import { fromOffset } from '../src/position.ts'
import type { Session } from '../src/session.ts'
import { readSourceSettings } from '../src/source-settings.ts'
import { OmissionWatch } from '../src/tables/omissions.ts'

const OFFSET = { system: '1', lsn: '0/10' }
const settings = readSourceSettings({
  'topic.prefix': 'shop',
  'database.hostname': '127.0.0.1',
  'database.dbname': 'shop',
  'database.user': 'reader',
  'unlogged.changes': 'snapshot',
  'table.exclude.list': 'public.dropped'
})

test('an excluded table that was dropped before the upgrade never stops the source', async () => {
  const check = (offset: ConnectObject) =>
    checkTableExclusions({
      settings,
      context: { offsetOf: async () => offset },
      database: { objects: async () => [] }
    } as unknown as Session)

  await check({ ...OFFSET, exclusions: await check(OFFSET) })
  await assert.rejects(check({ ...OFFSET, exclusions: '' }), /has never matched/)
})

test('an operation that the publication omitted before the upgrade does not stop the source when it first happens', () => {
  let hours = 0
  const world = { clock: { monotonicMs: () => hours++ * 3_600_000 } } as World
  const watch = new OmissionWatch(world, {} as SourceContext, settings)
  const deletes = { ids: ['delete'], message: 'no deletes' }
  const position = watch.onPoll(fromOffset(OFFSET), [{ ...deletes, isLatent: true }])
  const pollTwice = (omission: typeof deletes) => watch.onPoll(watch.onPoll(position, [omission]), [omission])

  pollTwice(deletes)
  assert.throws(() => pollTwice({ ids: ['update'], message: 'no updates' }), /no updates/)
})
