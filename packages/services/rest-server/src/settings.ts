// The settings of the HTTP service. Settings that also exist in Confluent's REST proxy have the same names. A
// combination that would accidentally open the service to the public fails at startup.
import { isLoopback, OdradekError } from '@odradek/base'
import { defineSettings, type Setting, setting } from '@odradek/config/define'

const MIB = 1 << 20
const REQUEST_BYTES_MAX = 16 * MIB
const LOGINS = ['BASIC', 'OAUTH', 'NONE']
const ORIGIN = /^(\*|[a-z][a-z\d+.-]*:\/\/(\*\.)?[^\s/*?#@]+)$/
const TOKEN_KEY = /^token\.key\.([\w-]+)(?:\.(username|password|location))?$/
const TOKEN_KEYS_MAX = 16

function listOf(expected: string, toItem: (text: string) => string | undefined): Setting<readonly string[]> {
  const list = setting.list()
  const parse = (text: string) => {
    const items = (list.parse(text) ?? []).map(toItem)
    return items.every((item) => item !== undefined) ? items : undefined
  }
  return { ...list, expected, parse }
}

export const restSettings = defineSettings(
  {
    listeners: setting.string('http://127.0.0.1:8082'),
    'advertised.listeners': setting.string(''),
    'host.names': listOf('host names without ports', (name) =>
      /^[\w.-]+$/.test(name) ? name.toLowerCase() : undefined
    ),
    'access.control.allow.origin': listOf('origins such as https://app.example.com, without a path', (origin) =>
      ORIGIN.test(origin.toLowerCase()) ? origin.toLowerCase() : undefined
    ),
    'authentication.method': listOf('NONE, or a list of BASIC and OAUTH', (text) =>
      LOGINS.find((login) => login === text.toUpperCase())
    ),
    'allow.anonymous': setting.boolean(false),
    'token.lifetime.max.ms': setting.wholeNumber(3_600_000, { min: 1000 }),
    'token.subject.header': setting.string(''),
    'rate.limit.requests.per.second': setting.wholeNumber(0),
    'rate.limit.bytes.per.second': setting.wholeNumber(0),
    'rate.limit.burst.seconds': setting.wholeNumber(10, { min: 1, max: 86_400 }),
    'send.ids.max.bytes': setting.wholeNumber(32 * MIB, { min: 4 * MIB }),
    'send.id.header.enable': setting.boolean(true),
    'match.confluent': setting.boolean(false),
    'request.max.bytes': setting.wholeNumber(4 * MIB, { min: 1024, max: REQUEST_BYTES_MAX }),
    'send.timeout.ms': setting.wholeNumber(15_000, { min: 1000, max: 600_000 }),
    'consumer.instance.timeout.ms': setting.wholeNumber(300_000, { min: 1, max: 86_400_000 }),
    'consumer.request.timeout.ms': setting.wholeNumber(1000, { max: 60_000 }),
    'principals.max': setting.wholeNumber(256, { min: 1 }),
    'streams.max': setting.wholeNumber(10_000, { min: 1 }),
    'streams.per.subject.max': setting.wholeNumber(64, { min: 1 }),
    'followed.topics.max': setting.wholeNumber(512, { min: 1 }),
    'cache.max.bytes': setting.wholeNumber(32 * MIB, { min: 1024 }),
    'replays.max': setting.wholeNumber(8, { min: 1 })
  },
  ({ name, expected, text }) => invalid(`${name} must be ${expected}, not ${text || 'empty'}`)
)

/** A public key whose tokens are accepted. Without `login`, its tokens use the service's own Kafka credentials. */
export interface TokenKey {
  readonly name: string
  /** The file from which `publicKey` was read, and is reloaded. */
  readonly location?: string | undefined
  /** One or more PEM blocks, or the Base64 of one. */
  readonly publicKey: string
  readonly login: { readonly username: string; readonly password: string } | undefined
}

export type RestSettings = ReturnType<typeof restSettings.read> & {
  /** `listeners`, parsed. */
  readonly address: { readonly host: string; readonly port: number; readonly hasTls: boolean }
  readonly tokenKeys: readonly TokenKey[]
  /** A request without credentials has the permissions of the service's own client. */
  readonly takesAnonymous: boolean
  /** `request.max.bytes` on Confluent's routes. Confluent has no limit, so `match.confluent` raises the default. */
  readonly proxyRequestBytesMax: number
}

export const isRestSetting = (name: string): boolean => restSettings.has(name) || TOKEN_KEY.test(name)

/** Throws CONFIG_INVALID. Ignores names that `isRestSetting` does not recognize; the caller must check those. */
export function readRestSettings(source: Readonly<Record<string, unknown>>): RestSettings {
  const given = restSettings.read(source)
  const address = parseListener(given.listeners)
  const tokenKeys = readTokenKeys(source)

  const methods = given['authentication.method']
  if (methods.includes('NONE') && methods.length > 1)
    throw invalid('authentication.method cannot combine NONE with another method')
  const hasLogin = tokenKeys.length > 0 || methods.some((method) => method !== 'NONE')
  if (!hasLogin && !given['allow.anonymous']) {
    const remedy = 'set authentication.method or token.key.NAME, or else allow.anonymous=true'
    if (!isLoopback(address.host))
      throw invalid(`Everybody who reaches ${given.listeners} could read and write without a login: ${remedy}`)
    if (given['access.control.allow.origin'].includes('*'))
      throw invalid(`Every web page could read and write without a login: list the origins, or ${remedy}`)
  }

  const isRaised = given['match.confluent'] && (source['request.max.bytes'] ?? undefined) === undefined
  const proxyRequestBytesMax = isRaised ? REQUEST_BYTES_MAX : given['request.max.bytes']
  return { ...given, address, tokenKeys, takesAnonymous: !hasLogin || given['allow.anonymous'], proxyRequestBytesMax }
}

function parseListener(listeners: string): RestSettings['address'] {
  const [, scheme, host, port] = /^(https?):\/\/\[?([^,[\]]*?)\]?:(\d{1,5})\/?$/i.exec(listeners) ?? []
  if (scheme === undefined || Number(port) > 65_535)
    throw invalid(`listeners must be one address such as http://127.0.0.1:8082, not ${listeners}`)
  return { host: host || '0.0.0.0', port: Number(port), hasTls: scheme.toLowerCase() === 'https' }
}

function readTokenKeys(source: Readonly<Record<string, unknown>>): TokenKey[] {
  const names = new Set(Object.keys(source).flatMap((name) => TOKEN_KEY.exec(name)?.[1] ?? []))
  if (names.size > TOKEN_KEYS_MAX) throw invalid(`At most ${TOKEN_KEYS_MAX} token keys are allowed, not ${names.size}`)

  return Array.from(names, (name) => {
    const prefix = `token.key.${name}`
    const [publicKey, username, password, location] = ['', '.username', '.password', '.location'].map(
      (end) => source[prefix + end] ?? undefined
    )
    if (!publicKey) throw invalid(`${prefix} must be the public key that checks the tokens`)
    const key = { name, publicKey: String(publicKey), location: location?.toString() }
    if (username === undefined && password === undefined) return { ...key, login: undefined }
    if (!username || !password) throw invalid(`${prefix}.username and ${prefix}.password need each other`)
    return { ...key, login: { username: String(username), password: String(password) } }
  })
}

function invalid(message: string): OdradekError {
  return new OdradekError('CONFIG_INVALID', message)
}
