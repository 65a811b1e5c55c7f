// Redacts a connector's secrets. Strings that are shown or stored contain config provider references instead of the
// resolved values.

import type { Settings } from '../settings.ts'

/** Also matches an unclosed `${`. Otherwise the search would rescan the rest of the string for each `${`. */
const REFERENCE = /\$\{[^}]*\}?/g
export const SECRET = /password|secret|jaas|token$|user\.info|(?:store|api|private)\.key$|authorization/i
const URL_PASSWORD = /(\/\/[^/\s:@]{0,256}:)[^/\s@]{1,256}(?=@)|([?&;](?:ssl)?password=)[^&;\s]+/gi
/** A shorter password may be an ordinary word, and redacting every occurrence of that word would reveal it. */
const DISTINCT_LENGTH = 12

export function referencesIn(value: string): string[] {
  return value.match(REFERENCE)?.filter((reference) => reference.endsWith('}')) ?? []
}

/**
 * Returns a function that replaces each secret in a string with its reference, even if the secret is only part of a
 * setting's value.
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
      // A secret that cannot be resolved cannot appear in any output.
    }
  }
  for (const [name, value] of Object.entries(settings)) {
    const found = referencesIn(value)
    // A custom `resolve` function may use a different reference syntax.
    for (const reference of found.length === 0 && value.includes('$') ? [value] : found) note(name, reference)
  }
  if (references.size === 0) return (text) => text
  // Match the references too, so that a short secret is not replaced inside a reference.
  const texts = [...references].flat().sort((a, b) => b.length - a.length)
  const pattern = new RegExp(texts.map(RegExp.escape).join('|'), 'g')
  return (text) => text.replace(pattern, (found) => references.get(found) ?? found)
}

/** Returns a function that redacts all of a connector's secrets from a string. */
export function createConcealer(
  settings: Settings,
  resolve: (settings: Settings) => Settings
): (text: string) => string {
  const conceal = createSecretMasker(settings, resolve)
  const secrets = Object.fromEntries(Object.entries(settings).filter(([name]) => SECRET.test(name)))
  return (text) => hidePasswords(secrets, conceal(text))
}

/** Redacts from a message the passwords that are written literally in the settings, and passwords in URLs. */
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
