// The secrets of a connector. Texts that are shown or stored have the references of config providers in place of their
// values.

import type { Settings } from '../settings.ts'

/** Also matches an unclosed `${`, which the search would otherwise pass again for each `${` in it. */
const REFERENCE = /\$\{[^}]*\}?/g
export const SECRET = /password|secret|jaas|token$|user\.info|(?:store|api|private)\.key$|authorization/i
const URL_PASSWORD = /(\/\/[^/\s:@]{0,256}:)[^/\s@]{1,256}(?=@)|([?&;](?:ssl)?password=)[^&;\s]+/gi
/** A shorter password may be a word, and its gaps in a text would reveal it. */
const DISTINCT_LENGTH = 12

export function referencesIn(value: string): string[] {
  return value.match(REFERENCE)?.filter((reference) => reference.endsWith('}')) ?? []
}

/**
 * Returns a function that replaces each secret in a text by its reference, also one that is only a part of its setting.
 */
export function createSecretMasker(
  settings: Settings,
  resolve: (settings: Settings) => Settings
): (text: string) => string {
  const references = new Map<string, string>()
  const note = (name: string, reference: string): void => {
    try {
      const secret = resolve({ [name]: reference })[name]
      if (secret !== reference && secret.trim() !== '') references.set(secret.trim(), reference)
    } catch {
      // A secret that cannot be looked up is in no text.
    }
  }
  for (const [name, value] of Object.entries(settings)) {
    const found = referencesIn(value)
    // A worker's own `resolve` may have another syntax.
    for (const reference of found.length === 0 && value.includes('$') ? [value] : found) note(name, reference)
  }
  if (references.size === 0) return (text) => text
  // References are matched too, so that a short secret is not found within one.
  const texts = [...references].flat().sort((a, b) => b.length - a.length)
  const pattern = new RegExp(texts.map((text) => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')).join('|'), 'g')
  return (text) => text.replace(pattern, (found) => references.get(found) ?? found)
}

/** Returns a function that removes all secrets of a connector from a text. */
export function createConcealer(
  settings: Settings,
  resolve: (settings: Settings) => Settings
): (text: string) => string {
  const conceal = createSecretMasker(settings, resolve)
  const secrets = Object.fromEntries(Object.entries(settings).filter(([name]) => SECRET.test(name)))
  return (text) => hidePasswords(secrets, conceal(text))
}

/** Hides the passwords that stand in the settings themselves, and those of URLs, in a message. */
export function hidePasswords(settings: Settings, message: string): string {
  let text = message.replace(URL_PASSWORD, (whole, user?: string, name?: string) =>
    whole.includes('${') ? whole : `${user ?? name}[hidden]`
  )
  for (const name of Object.keys(settings)) {
    const value = settings[name].trim()
    if (value === '' || value.includes('${') || !SECRET.test(name)) continue
    // Foreign text: any plug-in may quote a short secret in the words of Java's ConfigException.
    if (value.length >= DISTINCT_LENGTH) text = text.replaceAll(value, '[hidden]')
    else text = text.replaceAll(`value ${value} for`, 'value [hidden] for')
  }
  return text
}
