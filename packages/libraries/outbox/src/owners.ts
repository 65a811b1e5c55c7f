// The inbox takes a message for a duplicate if its name has handled it, so a second group with that name would skip it.
//
// Invariant: for each name and topic, only the first group that asks handles records. An inbox row that never expires
// has that group, because a column would need a migration by the owner of the tables.
import { invalidConfig } from '@odradek/client/internal'
import type { Query } from './adapters.ts'
import { explainSchemaError } from './schema.ts'
import type { Tables } from './tables.ts'

const RECORD = `INSERT INTO odradek_inbox (reader, id, at, result) VALUES ($1, $2, 'infinity', convert_to($3, 'UTF8'))
  ON CONFLICT DO NOTHING`
const READ = "SELECT convert_from(result, 'UTF8') AS owner FROM odradek_inbox WHERE reader = $1 AND id = $2"

interface Reader {
  readonly name: string
  readonly topic: string
  readonly groupId: string
}

/** Rejects if another group reads the topic with this name. `query` must run with READ COMMITTED. */
export async function requireOwner(tables: Tables, query: Query, { name, topic, groupId }: Reader): Promise<void> {
  // This is a stored format. The id of a message has no colon.
  const id = `group:${topic}`
  await tables.locate(query)
  await query(tables.qualify(RECORD), [name, id, groupId]).catch((error) => Promise.reject(explainSchemaError(error)))
  const [{ owner }] = await query(tables.qualify(READ), [name, id])
  if (owner === groupId) return

  const quote = (text: string): string => `'${text.replaceAll("'", "''")}'`
  const handOver = `${tables.qualify('UPDATE odradek_inbox')} SET result = convert_to(${quote(groupId)}, 'UTF8') WHERE reader = ${quote(name)} AND id = ${quote(id)}`
  throw invalidConfig(
    `The group ${owner} already reads ${topic} with once(${quote(name)}), so the group ${groupId} would skip its records. Give this handler another name. If ${groupId} replaces ${owner}, keep the name, and run: ${handOver}`
  )
}
