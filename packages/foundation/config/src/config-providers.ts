// config.providers (KIP-297, KIP-421): values with references, `${provider:path:key}` or `${provider:key}`.
//
// Supports the three providers of Apache Kafka by their class names. References are resolved once, when settings are
// read, and only in settings of the process's owner, never in those that clients change over the network. A resolved
// value is not searched for references again. Kafka leaves a reference unchanged when the key is missing or the path is
// not allowed; this is an error here, because the text of a reference is never the intended password.

import { isAbsolute, normalize, posix, sep } from 'node:path'
import { closest, OdradekError } from '@odradek/base'
import { Pattern } from '@odradek/java'
import { configInvalid, invalidValue } from './config-error.ts'
import { PrefixedSettings } from './prefixed-settings.ts'
import { parseProperties } from './properties.ts'

/** The data that providers may read; @odradek/world/node implements it for the machine. */
export interface ProviderSources {
  readonly env: Readonly<Record<string, string | undefined>>
  kindOf(path: string): 'file' | 'directory' | 'other' | undefined
  /** Resolves all symbolic links. Throws an error with the reason if that fails. */
  realPath(path: string): string
  /** Throws an error with the reason if the file cannot be read. Only properties can be ISO-8859-1. */
  readText(path: string, format?: 'properties'): string
}

export interface ResolvedProviders {
  readonly texts: Map<string, string>
  /** The settings whose value came from a provider. */
  readonly looked: ReadonlySet<string>
  readonly hasProviders: boolean
  readonly warnings: readonly string[]
}

type Texts = ReadonlyMap<string, string>

/** The value, or the reason why there is none. */
type Found = { readonly value: string } | { readonly reason: string }
type Provider = (path: string, key: string) => Found

interface ProviderKind {
  readonly parameters: readonly string[]
  /** `prefix` precedes the names of the provider's parameters in `texts`. */
  configure(texts: Texts, prefix: string, sources: ProviderSources): Provider
}

const ALLOWLIST = 'allowlist.pattern'
const ALLOWED_PATHS = 'allowed.paths'
const CHECK_LINK_TARGETS = 'odradek.check.link.targets'
const FILE_PARAMETERS = [ALLOWED_PATHS, CHECK_LINK_TARGETS]

const PACKAGE = 'org.apache.kafka.common.config.provider.'
const kinds: ReadonlyMap<string, ProviderKind> = new Map([
  [`${PACKAGE}EnvVarConfigProvider`, { parameters: [ALLOWLIST], configure: environmentProvider }],
  [`${PACKAGE}FileConfigProvider`, { parameters: FILE_PARAMETERS, configure: fileProvider }],
  [`${PACKAGE}DirectoryConfigProvider`, { parameters: FILE_PARAMETERS, configure: directoryProvider }]
])

const SETTING = 'config.providers'
/** Also matches an unclosed `${`, whose tail the search would otherwise rescan for each `${` in it. */
const reference = /\$\{([^}]*)(\}?)/g

/**
 * `config.providers` and its related settings. Clients and brokers do not know them, because their references are
 * already resolved.
 */
export const isProviderSetting = (name: string): boolean => name === SETTING || name.startsWith(`${SETTING}.`)

/** Throws CONFIG_INVALID. Without a provider, the texts stay unchanged. */
export function resolveConfigProviders(texts: Texts, sources: ProviderSources): ResolvedProviders {
  const providers = new Map<string, Provider>()
  const names = providerNames(texts)
  for (const name of names) {
    const provider = configuredProvider(name, texts, sources)
    if (provider !== undefined) providers.set(name, provider)
  }
  const resolved = new Map(texts)
  const looked = new Set<string>()
  for (const [setting, text] of names.length === 0 ? [] : texts) {
    if (isProviderSetting(setting)) continue
    const value = text.replace(reference, (whole, content: string, close: string) => {
      const [name, ...rest] = content.split(':')
      if (close === '' || rest.length === 0) return whole
      const path = rest.length > 1 ? (rest.shift() as string) : ''
      const found = providers.get(name)?.(path, rest.join(':'))
      // The text may contain a part of a password.
      if (found === undefined) throw unresolved(setting, `\${${name}:…} was not found: ${noProvider(name, names)}`)
      if ('value' in found) return found.value
      throw unresolved(setting, `${whole} was not found: ${found.reason}`)
    })
    if (value === text) continue
    resolved.set(setting, value)
    looked.add(setting)
  }
  return { texts: resolved, looked, hasProviders: names.length > 0, warnings: unknownParameters(texts, names) }
}

function unresolved(setting: string, problem: string): OdradekError {
  return configInvalid(`${setting}: ${problem}`, {
    reason: 'CONFIG_REFERENCE_UNRESOLVED',
    details: { setting, problem }
  })
}

function providerNames(texts: Texts): string[] {
  const listed = (texts.get(SETTING) ?? '').split(',').map((name) => name.trim())
  return [...new Set(listed.filter((name) => name !== ''))]
}

/** As in Kafka, a provider without a class does not exist. */
function configuredProvider(name: string, texts: Texts, sources: ProviderSources): Provider | undefined {
  const setting = `${SETTING}.${name}.class`
  const className = texts.get(setting)?.trim()
  if (className === undefined) return undefined
  const kind = kinds.get(className)
  if (kind === undefined) {
    const known = [...kinds.keys()].join(', ')
    throw invalidValue(
      setting,
      className,
      `Could not load config provider class or one of its dependencies. Known here: ${known}`
    )
  }
  return kind.configure(texts, `${SETTING}.${name}.param.`, sources)
}

function noProvider(name: string, names: readonly string[]): string {
  return names.includes(name)
    ? `${SETTING}.${name}.class is not set`
    : `${SETTING} names no provider "${name}", only ${names.map((each) => `"${each}"`).join(', ')}`
}

function unknownParameters(texts: Texts, names: readonly string[]): string[] {
  const known = names.flatMap((name) => {
    const kind = kinds.get(texts.get(`${SETTING}.${name}.class`)?.trim() ?? '')
    const parameters = (kind?.parameters ?? []).map((parameter) => `${SETTING}.${name}.param.${parameter}`)
    return [`${SETTING}.${name}.class`, ...parameters]
  })
  const unknown = [...texts.keys()].filter(
    (name) => name !== SETTING && isProviderSetting(name) && !known.includes(name)
  )
  return unknown.map((name) => {
    const meant = closest(name, known)
    return `${name} belongs to no provider that ${SETTING} names: it is ignored${meant === undefined ? '' : `; did you mean ${meant}?`}`
  })
}

function environmentProvider(texts: Texts, prefix: string, { env }: ProviderSources): Provider {
  const parameter = prefix + ALLOWLIST
  const pattern = texts.get(parameter)
  const isAllowed = pattern === undefined ? undefined : wholeMatch(pattern, parameter)
  return (path, key) => {
    if (path !== '') throw configInvalid(`Path is not supported for EnvVarConfigProvider, invalid value '${path}'`)
    if (isAllowed?.test(key) === false) return { reason: `${parameter} does not allow this variable` }
    const value = env[key]
    return value === undefined ? { reason: 'the environment of this process has no such variable' } : { value }
  }
}

function wholeMatch(pattern: string, parameter: string): RegExp {
  try {
    return new Pattern(pattern).whole
  } catch (error) {
    throw invalidValue(parameter, pattern, (error as Error).message)
  }
}

function fileProvider(texts: Texts, prefix: string, sources: ProviderSources): Provider {
  const { allow, read } = pathsAllowed(texts, prefix, sources)
  const files = new Map<string, Texts>()
  return (path, key) => {
    if (path === '') return { reason: 'it has no path between provider and key' }
    const allowed = allow(path)
    if (typeof allowed !== 'string') return allowed
    const properties = files.getOrInsertComputed(allowed, () =>
      parseProperties(readText(() => read(allowed, 'properties'), `Could not read properties from file ${path}`))
    )
    const value = properties.get(key)
    return value === undefined ? { reason: `${path} has no key "${key}"` } : { value }
  }
}

function directoryProvider(texts: Texts, prefix: string, sources: ProviderSources): Provider {
  const { allow, read } = pathsAllowed(texts, prefix, sources)
  return (path, key) => {
    if (path === '') return { reason: 'it has no path between provider and key' }
    const allowed = allow(path)
    if (typeof allowed !== 'string') return allowed
    if (sources.kindOf(allowed) !== 'directory') return { reason: `${path} is not a directory` }
    const file = posix.join(allowed, key)
    const isNameOfFile = key !== '' && !withSlashes(key).includes('/') && sources.kindOf(file) === 'file'
    if (!isNameOfFile) return { reason: `${path} has no file "${key}"` }
    return { value: readText(() => read(file), `Could not read file ${file} for property ${key}`) }
  }
}

interface AllowedPaths {
  /** Returns the path to read, or the reason for rejecting it. It does not access the disk. */
  allow(path: string): string | { reason: string }
  /** Throws for a symbolic link that leads out of the allowed paths (KAFKA-20700). */
  read: ProviderSources['readText']
}

function pathsAllowed(texts: Texts, prefix: string, sources: ProviderSources): AllowedPaths {
  const parameter = prefix + ALLOWED_PATHS
  const list = texts.get(parameter)
  if (list === undefined || list === '')
    return { allow: (path) => path, read: (file, format) => sources.readText(file, format) }
  if (new PrefixedSettings(texts, prefix).flag(CHECK_LINK_TARGETS) === false) {
    const reason = `A symbolic link could expose any file. Remove this setting, and add the targets of links to ${parameter}`
    throw invalidValue(prefix + CHECK_LINK_TARGETS, 'false', reason)
  }
  const roots = list.split(',').map(normalized)
  for (const root of roots) {
    if (!isAbsolute(root))
      throw configInvalid(`Path ${root} is not absolute: ${parameter} takes absolute paths, with commas between them`)
    if (sources.kindOf(root) === undefined)
      throw configInvalid(`Path ${root} does not exist: create it, or remove it from ${parameter}`)
  }
  const resolveLinks = (path: string): string => normalized(sources.realPath(path))
  return {
    allow(path) {
      const asked = normalized(path)
      return isInside(asked, roots) ? asked : { reason: `${parameter} does not allow the path ${path}` }
    },
    read(file, format) {
      // An allowed path may itself be a link, as each file of a mounted Kubernetes Secret is.
      const target = resolveLinks(file)
      if (isInside(target, roots.map(resolveLinks))) return sources.readText(target, format)
      throw new Error(
        `a symbolic link leads to ${target}. If that is intended, add it or its directory to ${parameter}`
      )
    }
  }
}

function isInside(path: string, roots: readonly string[]): boolean {
  return roots.some((root) => path === root || path.startsWith(root === '/' ? root : `${root}/`))
}

/** On Windows `..\` leaves a folder too. */
const withSlashes = (path: string): string => path.replaceAll(sep, '/')

const normalized = (path: string): string => withSlashes(normalize(path)).replace(/(.)\/+$/, '$1')

function readText(read: () => string, failure: string): string {
  try {
    return read()
  } catch (error) {
    throw new OdradekError('CONFIG_INVALID', `${failure}: ${(error as Error).message}`, { cause: error })
  }
}
