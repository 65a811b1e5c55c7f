// What the fixtures with a PostgreSQL source share. postgres-source.ts explains how `verify` rebuilds the database.
import { POSTGRES_PORT } from './worker.ts'

export const NEXT_SEGMENT = 'SELECT pg_switch_wal(); INSERT INTO uncaptured VALUES (1)'

export const JDBC = {
  'connection.url': `jdbc:postgresql://127.0.0.1:${POSTGRES_PORT}/postgres`,
  'connection.user': 'postgres'
}

/** The name is that of the slot, and the prefix of the topics. */
export const configureSource = (name: string, tables: string) => ({
  'connector.class': 'PostgresSource',
  'database.hostname': '127.0.0.1',
  'database.port': POSTGRES_PORT,
  'database.dbname': 'postgres',
  'database.user': 'postgres',
  'publication.name': 'shop',
  'table.include.list': tables,
  'topic.prefix': name,
  'slot.name': name
})

export const createSlot = (name: string): string => `SELECT pg_create_logical_replication_slot('${name}', 'pgoutput')`
