import type { TestDatabase } from '../../../../../test/support/postgres/server.ts'
import { Reader, summary } from './reader.ts'

export const COPIES = { 'skipped.operations': 'none', 'unlogged.changes': 'evolve', 'tombstones.on.delete': 'false' }

type Follow = (statement: string, changed?: Record<string, string>) => Promise<{ records: string[]; warnings: string }>

/** Each call runs a statement while the source is stopped, and returns the records and warnings that follow it. */
export async function follow(database: TestDatabase, settings: Record<string, string>): Promise<Follow> {
  await database.sql('CREATE TABLE zz (id int PRIMARY KEY)')
  let lastId = 0
  let offset: Reader['offset']
  return async (statement, changed = {}) => {
    await database.sql(statement)
    await using reader = new Reader({ ...database.source, ...settings, ...changed }, offset)
    const records: string[] = []
    const take = async (): Promise<boolean> => {
      const record = await reader.next()
      if (record.topic !== undefined && !record.topic.endsWith('zz')) records.push(summary(record))
      return record.topic?.endsWith('zz') === true && summary(record).endsWith(` ${lastId}`)
    }

    // A row of the table zz shows that the stream has passed the statement, and later ones the polls after it.
    for (let quiet = 0; quiet < 4; quiet = reader.offset?.requests === undefined ? quiet + 1 : 0) {
      await database.sql(`INSERT INTO zz VALUES (${++lastId})`)
      while (!(await take()));
    }
    // Without this entry, the next reader tolerates the omissions that it finds, such as generated columns.
    const { tolerated: _, ...rest } = reader.offset ?? {}
    offset = rest
    return {
      records,
      warnings: reader.warnings.filter((text) => !/schema.exclude.list/.test(text)).join()
    }
  }
}
