import type { ConfigEntry } from '@odradek/client'

export interface Setting extends Pick<ConfigEntry, 'name' | 'value' | 'source' | 'isSensitive' | 'documentation'> {
  /** The value that would apply without an override. Undefined if the broker does not report it. */
  readonly defaultValue: string | undefined
}

/** Sorted by name. */
export const toSettings = (entries: Iterable<ConfigEntry>): Setting[] =>
  Array.from(entries, ({ name, value, source, isSensitive, documentation, synonyms }) => {
    const inherited = synonyms.find((one) => one.source !== 'DYNAMIC_TOPIC_CONFIG')
    // Include the name of the broker setting, because it may use a different unit.
    const defaultValue =
      source === 'DYNAMIC_TOPIC_CONFIG' ? inherited && `${inherited.name}=${inherited.value}` : (value ?? undefined)
    return { name, value, source, isSensitive, documentation, defaultValue }
  }).sort((a, b) => (a.name < b.name ? -1 : 1))
