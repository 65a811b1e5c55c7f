// A table in a second database, written by the PostgreSQL sink with the settings of its guide.

import type { TestDatabase } from '../../../../../../test/support/postgres/server.ts'
import { sink } from '../../../../connect-postgres/test/integration/reader.ts'
import type { Dice } from './dice.ts'
import { guideSettings } from './guide.ts'
import type { History, Target } from './history.ts'
import { readTable } from './postgres-types.ts'

interface Options {
  readonly name: string
  readonly dice: Dice
  readonly database: TestDatabase
}

export function jdbcTarget(history: History, { name, dice, database }: Options): Target {
  const settings = {
    ...guideSettings('connector.class=PostgresSink'),
    ...database.sink,
    ...(!history.isKeyed && { 'pk.mode': 'kafka', 'delete.enabled': 'false' }),
    'columns.follow.source': String(history.isMirrored === true),
    'table.name.format': name
  }
  const warnings: string[] = []
  let committed = 0

  return {
    async run() {
      const records = await history.topic.read(committed)
      const end = history.topic.records.length
      const task = await sink.open({
        settings,
        progress: { ends: async () => ({ offsets: [end] }), positions: () => [end - records.length] },
        signal: new AbortController().signal,
        reject: (_, error) => Promise.reject(error),
        log: (message) => warnings.push(message)
      })
      try {
        while (records.length > 0) {
          await task.write(records.splice(0, 1 + dice.below(12)))
          await task.tick?.()
        }
        // A worker that is killed has not committed its last offsets.
        if (!dice.oneIn(5)) committed = history.topic.records.length
        return undefined
      } catch (error) {
        return (error as Error).message
      } finally {
        await task.close?.()
      }
    },

    async follow(message) {
      const statement = /ALTER TABLE .*?;(?: COMMENT .*?;)?/.exec(message)?.[0]
      if (statement === undefined) return undefined
      await database.sql(statement)
      return statement.includes('PRIMARY KEY') ? 'ADD PRIMARY KEY' : 'ALTER TYPE'
    },

    async check() {
      const all = await readTable(database, name)
      const rows = all.map((row) =>
        Object.fromEntries(Object.entries(row).filter(([column]) => !column.startsWith('__connect')))
      )
      history.checkTable({ rows, warnings, followsRenames: false })
    },

    async [Symbol.asyncDispose]() {
      await database.sql(`DROP TABLE IF EXISTS ${name}`)
    }
  }
}
