import assert from 'node:assert/strict'
import { postgresTest } from '../../../../../test/support/postgres/server.ts'
import { eventOf, Reader } from './reader.ts'

const MASK = 'column.mask.with.3.chars'

postgresTest('a masked column that is not a string is null, in both formats', async (database) => {
  await database.sql(`CREATE TABLE users (id int PRIMARY KEY, card bigint NOT NULL DEFAULT 7, codes text[], pay numeric, name text);
    ALTER TABLE users REPLICA IDENTITY FULL; INSERT INTO users VALUES (1, 4111, '{7731}', 'NaN', 'Ann')`)
  const masks = { [MASK]: 'public.users.(card|pay|name)', 'column.mask.hash.SHA-256.with.salt.s': 'public.users.codes' }
  const hidden = { id: 1, card: null, codes: null, pay: null, name: '***' }
  for (const [i, base] of [database.source, database.debezium].entries()) {
    await using reader = new Reader({ ...base, ...masks, 'slot.name': `${database.name}_${i}` })
    const [copied] = await reader.take(1)
    await database.sql('UPDATE users SET card = card + 1')
    const { before, after } = eventOf((await reader.take(1))[0])
    assert.deepEqual([eventOf(copied).after, before, after], [hidden, hidden, hidden])

    const card = copied.valueSchema?.fields?.[1].schema.fields?.[1].schema
    assert.deepEqual([card?.type, card?.optional, card?.default], ['INT64', true, undefined])
  }
})

postgresTest('a masked key column stops the source, and the printed setting keeps the key', async (database) => {
  await database.sql(`CREATE TABLE users (site int, "e,mail" text, PRIMARY KEY (site, "e,mail"));
    INSERT INTO users VALUES (1, 'ann@example.com')`)
  const settings = { ...database.source, [MASK]: 'public.users.e.mail' }
  await using refused = new Reader(settings)
  await assert.rejects(refused.take(1), /record key would publish it.*message.key.columns=public.users:site,e.mail$/)

  await using reader = new Reader({ ...settings, 'message.key.columns': 'public.users:site,e.mail' }, refused.offset)
  await reader.expect('r 1|ann@example.com - 1|***')
})

postgresTest(
  'an exclusion or mask that is qualified wrongly stops the source before its column is published',
  async (database) => {
    await database.sql(`CREATE SCHEMA audit; CREATE TABLE audit.log (id int PRIMARY KEY);
    CREATE TABLE audit (id int PRIMARY KEY); INSERT INTO audit VALUES (1)`)
    const exclude = (list: string) => ({ ...database.source, 'column.exclude.list': list })
    const advice = /hides nothing.*Write public.users.password,/

    // The first pattern is right for the schema audit, and the second one has no table yet.
    await using first = new Reader(exclude('audit\\..*,users.password'))
    await first.expect('r 1 - 1')
    await database.sql("CREATE TABLE users (id int PRIMARY KEY, password text); INSERT INTO users VALUES (1, 'hush')")
    await assert.rejects(first.take(1), advice)

    for (const pattern of ['password', 'public."users".password', `${database.name}.public.users.password`]) {
      await using reader = new Reader({ ...database.source, [MASK]: pattern }, first.offset)
      await assert.rejects(reader.take(1), advice)
    }
    await using corrected = new Reader(exclude('public.users.password'), first.offset)
    assert.deepEqual(eventOf((await corrected.take(1))[0]).after, { id: 1 })
  }
)
