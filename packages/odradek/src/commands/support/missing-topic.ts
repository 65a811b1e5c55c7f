// One line for each failure, with a suggestion for a missing topic.
import { closest } from '@odradek/base'
import type { Admin } from '@odradek/client'

export function noSuchTopic(name: string, topics: readonly string[]): string {
  const meant = closest(name, topics)
  return `There is no topic ${name}: ${meant === undefined ? 'odradek topic ls lists the topics' : `did you mean ${meant}?`}`
}

/** By topic, configuration (`TOPIC:orders`) or another subject of the call. */
export async function failureLines(
  errors: ReadonlyMap<string, { readonly code: string; readonly message: string }>,
  admin: Admin
): Promise<string[]> {
  let topics: Promise<string[]> | undefined
  const lines: string[] = []
  for (const [key, { code, message }] of errors) {
    const name = key.replace(/^TOPIC:/, '')
    if (code === 'UNKNOWN_TOPIC_OR_PARTITION') topics ??= topicNames(admin)
    const known = code === 'UNKNOWN_TOPIC_OR_PARTITION' ? await topics : undefined
    // the error is about a partition, and its topic may exist
    const isThere = known === undefined || known.includes(name) || known.includes(name.replace(/-\d+$/, ''))
    lines.push(isThere ? `${key}: ${message} (${code})` : noSuchTopic(name, known))
  }
  return lines
}

/** Returns no names when they are not available, because the failure must be printed in any case. */
async function topicNames(admin: Admin): Promise<string[]> {
  try {
    return [...(await admin.listTopics()).keys()]
  } catch {
    return []
  }
}
