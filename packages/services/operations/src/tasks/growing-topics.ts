// Finds the topics to which the controller adds a replica for each machine (docs/internals/growth.md).
import type { Admin } from '@odradek/client'
import { GROWTH_ONLY, readGrowth } from '@odradek/client/internal'
import type { Growth } from '@odradek/protocol'
import { BRIEFLY } from '../briefly.ts'

/** A topic whose settings this user may not read does not count. */
export async function findGrowingTopics(admin: Admin, topics: Iterable<string>): Promise<Map<string, Growth>> {
  const resources = Array.from(new Set(topics), (name) => ({ type: 'TOPIC' as const, name }))
  if (resources.length === 0) return new Map()

  const { values, errors } = await admin.describeConfigs(resources, { ...GROWTH_ONLY, ...BRIEFLY }).outcomes()
  for (const error of errors.values()) {
    if (error.code !== 'TOPIC_AUTHORIZATION_FAILED' && error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
  }
  return new Map(
    values.values().flatMap((config) => {
      const growth = readGrowth(config)
      return growth === undefined ? [] : [[config.name, growth] as const]
    })
  )
}
