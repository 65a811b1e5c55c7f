// Formats one line for each failure, with a suggestion for a missing topic.
import { closest } from '@odradek/base'
import type { Admin } from '@odradek/client'

export function noSuchTopic(name: string, topics: readonly string[]): string {
  const meant = closest(name, topics)
  return `There is no topic ${name}: ${meant === undefined ? 'odradek topic ls lists the topics' : `did you mean ${meant}?`}`
}

/** `errors` is keyed by topic, config resource (`TOPIC:orders`) or another item of the call. */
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
    // The error may be about a missing partition of an existing topic.
    const isThere = known === undefined || known.includes(name) || known.includes(name.replace(/-\d+$/, ''))
    lines.push(isThere ? `${key}: ${message} (${code})` : noSuchTopic(name, known))
  }
  return lines
}

/** Returns an empty list if the topics cannot be listed, because the original failure must still be printed. */
async function topicNames(admin: Admin): Promise<string[]> {
  try {
    return [...(await admin.listTopics()).keys()]
  } catch {
    return []
  }
}
