// System properties in KAFKA_OPTS, and the JAAS file that one of them names.
import { fileURLToPath } from 'node:url'

export const JAAS_PROPERTY = 'java.security.auth.login.config'
export const ALLOWED_URLS_PROPERTY = 'org.apache.kafka.sasl.oauthbearer.allowed.urls'
/** Quoted texts, comments, and single words. */
const TOKEN = /"(?:[^"\\]|\\.)*"|\/\*[\s\S]*?\*\/|\/\/.*|[{}]|[^\s{}"/]+|\s+|\//g

/** The values of `-Dname=value` by name; the last one of a name counts. */
export function systemProperties(options = ''): ReadonlyMap<string, string> {
  const found = options.matchAll(/(?:^|\s)-D([\w.]+)==?(?:"([^"]*)"|(\S*))/g)
  return new Map(Array.from(found, ([, name, quoted, bare]) => [name, quoted ?? bare]))
}

export function jaasFilePath(properties: ReadonlyMap<string, string>): string | undefined {
  const path = properties.get(JAAS_PROPERTY) || undefined
  return path?.startsWith('file:') ? fileURLToPath(path) : path
}

/** Replaces `${name}` in the Kerberos options of a JAAS file, as Java does. Passwords stay as they are written. */
export function expandJaasFile(text: string, env: Readonly<Record<string, string | undefined>>): string {
  const known = new Map([
    ['user.home', env.HOME],
    ['user.name', env.USER],
    ['/', '/'],
    ...systemProperties(env.KAFKA_OPTS)
  ])
  return text.replace(/\b(keyTab|ticketCache|principal)\s*=\s*"[^"]*"/g, (option) =>
    option.replace(/\$\{([^}]+)\}/g, (reference, name) => known.get(name) ?? reference)
  )
}

/** The content of the braces after a name, in the format of sasl.jaas.config. */
export function jaasSection(text: string, name: string): string | undefined {
  const tokens = (text.match(TOKEN) ?? []).map((token) => (/^\/[/*]/.test(token) ? ' ' : token))
  const words = tokens.flatMap((token, index) => (token.trim() === '' ? [] : [{ token, index }]))
  const at = words.findIndex(
    ({ token }, index) => token.replace(/^"(.*)"$/, '$1') === name && words[index + 1]?.token === '{'
  )
  const end = words.slice(at).find(({ token }) => token === '}')
  if (at < 0 || end === undefined) return undefined
  return tokens
    .slice(words[at + 1].index + 1, end.index)
    .join('')
    .trim()
}
