import type { ConfigEntry } from '@odradek/client'

export interface Setting extends Pick<ConfigEntry, 'name' | 'value' | 'source' | 'isSensitive' | 'documentation'> {
  /** The value without a setting of the topic or broker itself; undefined when the broker does not report it. */
  readonly defaultValue: string | undefined
}

/** Sorted by name. */
export const toSettings = (entries: Iterable<ConfigEntry>): Setting[] =>
  Array.from(entries, ({ name, value, source, isSensitive, documentation, synonyms }) => {
    const inherited = synonyms.find((one) => one.source !== 'DYNAMIC_TOPIC_CONFIG')
    // The broker's setting is named, because it may have another unit.
    const defaultValue =
      source === 'DYNAMIC_TOPIC_CONFIG' ? inherited && `${inherited.name}=${inherited.value}` : (value ?? undefined)
    return { name, value, source, isSensitive, documentation, defaultValue }
  }).sort((a, b) => (a.name < b.name ? -1 : 1))
