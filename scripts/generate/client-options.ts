// Generates packages/libraries/client/src/generated/options.ts: the settings of the clients and of topics as their users write
// them, each with the values that it may have and a description for editors. Made from the definitions and docs of
// packages/foundation/config.
//
//   node scripts/generate/client-options.ts [--check]
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { clientDocs } from '../../packages/foundation/config/src/docs/client.ts'
import {
  adminConfigDefinitions,
  type ConfigDefinition,
  consumerConfigDefinitions,
  producerConfigDefinitions,
  shareConsumerConfigDefinitions,
  topicConfigDefinitions
} from '../../packages/foundation/config/src/index.ts'

const path = join(import.meta.dirname, '../../packages/libraries/client/src/generated/options.ts')

const quote = (text: string): string => `'${text}'`
const union = (values: readonly string[]): string => values.map(quote).join(' | ')
const camelCase = (name: string): string =>
  name.replaceAll(/\.([a-z0-9])/g, (_, letter: string) => letter.toUpperCase())

/** The types of settings whose validators do not list their values. */
const typed: Readonly<Record<string, string>> = {
  acks: "'all' | '-1' | '0' | '1' | -1 | 0 | 1",
  'auto.offset.reset': `'earliest' | 'latest' | 'none' | \`by_duration:\${string}\``,
  'cleanup.policy': "'delete' | 'compact' | 'compact,delete' | 'delete,compact'",
  'group.remote.assignor': "'uniform' | 'range' | (string & {})",
  // These settings often come from environment variables, so any string is accepted.
  'sasl.mechanism': "'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512' | 'OAUTHBEARER' | (string & {})",
  'security.protocol': "'PLAINTEXT' | 'SSL' | 'SASL_PLAINTEXT' | 'SASL_SSL' | (string & {})",
  'ssl.endpoint.identification.algorithm': "'https' | (string & {})",
  'ssl.keystore.type': "'PEM' | 'PKCS12' | 'JKS' | (string & {})",
  'ssl.truststore.type': "'PEM' | 'PKCS12' | 'JKS' | (string & {})"
}

/** Upper case is accepted too, although the description of the validator does not contain it. */
const alsoCapital: ReadonlySet<string> = new Set([
  'isolation.level',
  'share.acknowledgement.mode',
  'share.acquire.mode'
])

/** The values in a validator text like `[a, b]`; with `(case insensitive)` in both cases. */
function values({ name, validator = '' }: ConfigDefinition): string | undefined {
  if (typed[name] !== undefined) return typed[name]
  const [, insensitive, list] = /^(\(case insensitive\) )?\[([a-zA-Z_][\w-]*(?:, [\w-]+)*)\]$/.exec(validator) ?? []
  if (list === undefined) return undefined
  const words = list.split(', ')
  if (insensitive === undefined && !alsoCapital.has(name)) return union(words)
  return union([...words.map((word) => word.toLowerCase()), ...words.map((word) => word.toUpperCase())])
}

function typeOf(definition: ConfigDefinition): string {
  const { type } = definition
  if (type === 'BOOLEAN') return "boolean | 'true' | 'false'"
  if (type === 'LIST') return values(definition) ?? 'string | readonly string[]'
  if (type === 'STRING' || type === 'CLASS' || type === 'PASSWORD') return values(definition) ?? 'string'
  return `number | \`\${number}\``
}

/** Editors offer the values that are known. */
function loose(type: string): string {
  if (type.startsWith('number')) return 'number | string'
  return type.startsWith("'") ? `${type} | (string & {})` : type.replace("'true' | 'false'", 'string')
}

function defaultOf(definitions: readonly ConfigDefinition[]): string {
  const [first, ...rest] = definitions.map((each) => JSON.stringify(each.default ?? null))
  const { default: value, type } = definitions[0]
  if (
    type === 'CLASS' ||
    value === undefined ||
    value === null ||
    value === '' ||
    rest.some((other) => other !== first)
  )
    return ''
  if (Array.isArray(value)) return ''
  return ` Default ${value === 2 ** 63 ? 'unlimited' : value}.`
}

function properties(tables: readonly ReadonlyMap<string, ConfigDefinition>[], isForCode: boolean): string[] {
  const names = [...new Set(tables.flatMap((table) => [...table.keys()]))].sort()
  return names.flatMap((name) => {
    const own = tables.flatMap((table) => table.get(name) ?? [])
    const isNullable = own.some((each) => each.default === null)
    const doc = isForCode ? clientDocs[name] : own[0].doc
    // The default is added unless the description already has it.
    const comment = `  /** ${doc}${/Default|Refused|Without effect/.test(doc) ? '' : defaultOf(own)} */`
    const spellings = isForCode ? [...new Set([camelCase(name), name])] : [name]
    // Topic settings accept any string, because the broker validates them.
    const plain = isForCode ? typeOf(own[0]) : loose(typeOf(own[0]))
    const type = `${plain}${/\.(ms|seconds)$/.test(name) ? ' | DurationLike' : ''}${isNullable ? ' | null' : ''}`
    return spellings.flatMap((each) => [comment, `  readonly ${/^\w+$/.test(each) ? each : quote(each)}?: ${type}`])
  })
}

const clients = [
  adminConfigDefinitions,
  producerConfigDefinitions,
  consumerConfigDefinitions,
  shareConsumerConfigDefinitions
]
const text = `// Generated by scripts/generate/client-options.ts. Do not edit.
import type { DurationLike } from '@odradek/base'

/** Every setting of the clients, under both names. */
export interface ClientSettings {
${properties(clients, true).join('\n')}
}

/** The settings of a topic by Kafka's names; brokers may know others. */
export interface TopicConfigs {
${properties([topicConfigDefinitions], false).join('\n')}
  readonly [other: string]: string | number | boolean | DurationLike | readonly string[] | null | undefined
}
`

const before = readFileSync(path, { encoding: 'utf8', flag: 'a+' })
if (before !== text) {
  if (process.argv.includes('--check')) {
    console.error(`${path} is stale: run node scripts/generate/client-options.ts`)
    process.exit(1)
  }
  writeFileSync(path, text)
}
