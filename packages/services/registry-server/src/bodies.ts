// Validates request bodies and converts them to their stored form. As in Confluent's registry, an unknown field is
// ignored, unless it is a misspelling of a missing field.
import { closest } from '@odradek/base'
import { isObject, type JsonObject, sortKeys, withoutNulls } from './json.ts'
import {
  type Config,
  type Content,
  LEVELS,
  type Level,
  type Metadata,
  MODES,
  pickContent,
  RULE_LISTS,
  type RuleSet
} from './records.ts'
import { Code, refuse } from './refusal.ts'

export const INT_MAX = 2 ** 31 - 1

export interface SchemaRequest extends Content {
  readonly id?: number
  /** -1 stands for the next version, unless the latest one has this schema. */
  readonly version?: number
}

type Check = (value: unknown) => boolean
const isText: Check = (value) => typeof value === 'string'
const isBoolean: Check = (value) => typeof value === 'boolean'
const isInt: Check = (value) => Number.isInteger(value) && Number(value) >= -1 && Number(value) <= INT_MAX
const isList =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check)
const isMap =
  (check: Check): Check =>
  (value) =>
    isObject(value) && Object.values(value).every(check)
const isOff: Check = (value) => value === false || (Array.isArray(value) && value.length === 0)
const isEmpty = (value: unknown): boolean => typeof value === 'object' && Object.keys(value ?? {}).length === 0

function fields(value: unknown, checks: Record<string, Check>, errorCode: number): JsonObject {
  if (!isObject(value)) return refuse(errorCode, `Expected an object with the fields ${Object.keys(checks).join(', ')}`)
  const given = withoutNulls(value)
  for (const [name, child] of Object.entries(given)) {
    const meant = Object.hasOwn(checks, name) ? name : closest(name.slice(0, 100), Object.keys(checks))
    if (meant !== undefined && !(meant in value))
      refuse(errorCode, `The field ${name} is not supported: did you mean ${meant}?`)
    if (meant !== name) delete given[name]
    else if (!checks[name](child)) refuse(errorCode, `The value of the field ${name} is not supported`)
  }
  return given
}

/** Undefined for an object without content. */
function compact<T>(value: JsonObject): T | undefined {
  const entries = Object.entries(value).filter(([, child]) => child !== undefined && !isEmpty(child))
  return entries.length === 0 ? undefined : (Object.fromEntries(entries) as T)
}

const asSet = (texts: unknown): string[] => [...new Set(texts as string[] | undefined)].sort()

function readMetadata(value: unknown): Metadata | undefined {
  if (value === undefined) return undefined
  const isScalar: Check = (each) => typeof each !== 'object'
  const checks = { tags: isMap(isList(isText)), properties: isMap(isScalar), sensitive: isList(isText) }
  const { tags, properties, sensitive } = fields(value, checks, Code.INVALID_SCHEMA)
  const mapValues = (map: unknown, change: (value: unknown) => unknown) =>
    sortKeys(Object.fromEntries(Object.entries(map ?? {}).map(([key, each]) => [key, change(each)])))
  const all = { tags: mapValues(tags, asSet), properties: mapValues(properties, String), sensitive: asSet(sensitive) }
  return compact<Metadata>(all) ?? {}
}

function readRuleSet(value: unknown): RuleSet | undefined {
  if (value === undefined) return undefined
  const lists = Object.fromEntries(RULE_LISTS.map((list) => [list, Array.isArray]))
  const given = fields(value, { ...lists, enableAt: isText }, Code.INVALID_RULE_SET)
  const texts = ['name', 'doc', 'type', 'expr', 'onSuccess', 'onFailure', 'enableAt'].map((name) => [name, isText])
  const checks = {
    ...Object.fromEntries(texts),
    kind: (kind: unknown) => /^(TRANSFORM|CONDITION)$/.test(String(kind)),
    mode: (mode: unknown) => /^(UPGRADE|DOWNGRADE|UPDOWN|WRITE|READ|WRITEREAD)$/.test(String(mode)),
    tags: isList(isText),
    params: isMap(isText),
    disabled: isBoolean
  }
  for (const list of RULE_LISTS) {
    const rules = ((given[list] ?? []) as unknown[]).map((each) => fields(each, checks, Code.INVALID_RULE_SET))
    if (new Set(rules.flatMap(({ name }) => name || [])).size < rules.length)
      refuse(Code.INVALID_RULE_SET, `Each of the ${list} needs a unique name`)
    given[list] = rules.map((rule) => compact({ ...rule, tags: asSet(rule.tags), disabled: rule.disabled ?? false }))
  }
  return compact<RuleSet>(given) ?? {}
}

export function readSchemaRequest(body: unknown): SchemaRequest {
  const checks = {
    schema: isText,
    schemaType: isText,
    references: Array.isArray,
    metadata: isObject,
    ruleSet: isObject,
    id: isInt,
    version: isInt,
    schemaTagsToAdd: isOff,
    schemaTagsToRemove: isOff,
    propagateSchemaTags: isOff,
    // Clients send back what they got in a response.
    subject: isText,
    guid: isText,
    ts: Number.isInteger,
    deleted: isOff
  }
  const given = fields(body, checks, Code.INVALID_SCHEMA)
  const references = ((given.references ?? []) as unknown[]).map((each) => {
    const { name, subject, version } = fields(
      each,
      { name: isText, subject: isText, version: isInt },
      Code.INVALID_SCHEMA
    )
    if (!name || !subject || !version) refuse(Code.INVALID_SCHEMA, 'A reference needs a name, a subject and a version')
    return { name: String(name), subject: String(subject), version: Number(version) }
  })
  const content = pickContent({
    schema: String(given.schema ?? ''),
    schemaType: (given.schemaType as string) || undefined,
    references,
    metadata: readMetadata(given.metadata),
    ruleSet: readRuleSet(given.ruleSet)
  })
  return {
    ...content,
    id: Number(given.id) > 0 ? Number(given.id) : undefined,
    version: Number(given.version) || undefined
  }
}

export interface ConfigRequest {
  readonly config: Config
  /** The fields that the request sets to null. */
  readonly nulls: readonly string[]
}

export function readConfig(body: unknown): ConfigRequest {
  const checks = {
    compatibility: isText,
    compatibilityLevel: isText,
    compatibilityGroup: isText,
    compatibilityPolicy: (policy: unknown) => policy === 'STRICT',
    alias: isText,
    normalize: isBoolean,
    validateNewSchemas: isBoolean,
    validateFields: isOff,
    validateRules: isOff,
    defaultMetadata: isObject,
    overrideMetadata: isObject,
    defaultRuleSet: isObject,
    overrideRuleSet: isObject
  }
  const { compatibility, ...given } = fields(body, checks, Code.UNPROCESSABLE)
  const level = ((compatibility ?? given.compatibilityLevel) as string | undefined)?.toUpperCase() as Level | undefined
  if (level !== undefined && !LEVELS.includes(level))
    refuse(Code.INVALID_COMPATIBILITY_LEVEL, `Invalid compatibility level. Valid values are ${LEVELS.join(', ')}`)
  const config = withoutNulls({
    ...given,
    compatibilityLevel: level,
    defaultMetadata: readMetadata(given.defaultMetadata),
    overrideMetadata: readMetadata(given.overrideMetadata),
    defaultRuleSet: readRuleSet(given.defaultRuleSet),
    overrideRuleSet: readRuleSet(given.overrideRuleSet)
  })
  const nulls = Object.entries(body as JsonObject).flatMap(([name, value]) => (value === null ? name : []))
  return { config, nulls: nulls.map((name) => (name === 'compatibility' ? 'compatibilityLevel' : name)) }
}

export function readMode(body: unknown): string {
  const mode = String(fields(body, { mode: isText }, Code.INVALID_MODE).mode).toUpperCase()
  if (!MODES.some((each) => each === mode))
    refuse(Code.INVALID_MODE, `Invalid mode. Valid values are ${MODES.join(', ')}`)
  return mode
}
