// Detects connector settings that must never be displayed, by their names and values.
import { withoutLogin } from '@odradek/base'

export { withoutLogin }

const SECRET_NAME =
  /passw|passphrase|pwd|(^|[._-])pass$|secret|token|credential|jaas\.config|user\.info|authorization|(api|access|private|keystore|account)[._-]?key/i
/** Each pattern must run in linear time, because a value may be megabytes long. */
const SECRET_VALUES = [
  // Credentials in a URL, and in Oracle's JDBC URL format.
  /:\/\/[^/\s:]*:[^/\s]*@/,
  /:thin:[^/\s:@]+\/[^\s:@]/i,
  // An entry of a connection string, of JSON or of a list of headers.
  /(passw\w{0,64}|pwd|secret|token|(api|private)[_-]?key|sig|authorization)["']?\s*[=:]/i,
  /\bBearer\s|PRIVATE KEY/i
]

export const isSecret = (name: string, value = ''): boolean =>
  SECRET_NAME.test(name) || SECRET_VALUES.some((pattern) => pattern.test(value))

/** Redacts secrets from errors and stack traces, which may quote settings. `passwords` names further secret settings. */
export function withoutSecrets(
  text: string,
  config: Readonly<Record<string, string>>,
  passwords?: ReadonlySet<string>
): string {
  const secrets = Object.entries(config).filter(
    ([name, value]) => value.length > 3 && (passwords?.has(name) || isSecret(name, value))
  )
  return withoutLogin(secrets.reduce((left, [, value]) => left.replaceAll(value, '(hidden)'), text))
}
