// Selects the proxy for a URL. Java's system properties take precedence. HTTP_PROXY, HTTPS_PROXY and NO_PROXY apply
// only with NODE_USE_ENV_PROXY or --use-env-proxy, because many machines set them for other programs.
import { BlockList, isIP } from 'node:net'
import { environmentProperties } from './java-properties.ts'

export type Environment = Readonly<Record<string, string | undefined>>

const JAVA_DEFAULT_EXCEPTIONS = 'localhost|127.*|[::1]|0.0.0.0|[::0]'

/** Undefined for a direct connection. Throws for a proxy that is not supported. */
export function findProxy(url: URL, env: Environment): URL | undefined {
  const properties = environmentProperties(env)
  const scheme = url.protocol.slice(0, -1)
  if (properties.get(`${scheme}.proxyHost`)) return javaProxy(url, scheme, properties)
  if (env.NODE_USE_ENV_PROXY !== '1' && !/(^|\s)--use-env-proxy\b/.test(env.NODE_OPTIONS ?? '')) return undefined
  const name = `${scheme}_proxy`
  const text = env[name] || env[name.toUpperCase()]
  if (!text || (env.no_proxy || env.NO_PROXY || '').split(',').some((rule) => isExcepted(url, rule.trim())))
    return undefined
  const proxy = URL.parse(text.includes('://') ? text : `http://${text}`)
  if (proxy === null || !/^https?:$/.test(proxy.protocol))
    throw new Error(`${name.toUpperCase()} must be the URL of an HTTP or HTTPS proxy`)
  return proxy
}

/** The host without the brackets of an IPv6 address. */
export function bareHost({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, '')
}

function javaProxy(url: URL, scheme: string, properties: ReadonlyMap<string, string>): URL | undefined {
  const given = properties.get('http.nonProxyHosts')
  // An empty list also removes the defaults.
  const exceptions = given === '' ? [] : `${given ?? ''}|${JAVA_DEFAULT_EXCEPTIONS}`.toLowerCase().split('|')
  if (exceptions.some((pattern) => matchesWildcard(url.hostname, pattern))) return undefined
  const host = properties.get(`${scheme}.proxyHost`) ?? ''
  const port = properties.get(`${scheme}.proxyPort`) || (scheme === 'https' ? 443 : 80)
  const proxy = new URL(`http://${isIP(host) === 6 ? `[${host}]` : host}:${port}`)
  proxy.username = encodeURIComponent(properties.get(`${scheme}.proxyUser`) ?? '')
  proxy.password = encodeURIComponent(properties.get(`${scheme}.proxyPassword`) ?? '')
  return proxy
}

/** The pattern may start or end with `*`, or both. */
function matchesWildcard(host: string, pattern: string): boolean {
  const fixed = pattern.replace(/^\*|\*$/g, '')
  if (pattern.startsWith('*')) return pattern.endsWith('*') ? host.includes(fixed) : host.endsWith(fixed)
  return pattern.endsWith('*') ? host.startsWith(fixed) : host === fixed
}

/** A rule of NO_PROXY: `*`, a host or domain with or without a port, a network, or a range of addresses. */
function isExcepted(url: URL, rule: string): boolean {
  const host = bareHost(url)
  if (rule === '*' || rule === host) return true
  const [, first, separator, rest] = /^([\d.]+)([/-])([\d.]+)$/.exec(rule) ?? []
  if (first !== undefined) {
    const addresses = new BlockList()
    if (separator === '/') addresses.addSubnet(first, Number(rest))
    else addresses.addRange(first, rest)
    return isIP(host) === 4 && addresses.check(host)
  }
  const [, domain, port] = /^(?:\*?\.)?(.+?)(?::(\d+))?$/.exec(rule.toLowerCase()) ?? []
  if (domain === undefined || (port !== undefined && port !== (url.port || (url.protocol === 'https:' ? '443' : '80'))))
    return false
  return url.hostname === domain || url.hostname.endsWith(`.${domain}`)
}
