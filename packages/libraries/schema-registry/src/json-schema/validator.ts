// Ajv gets a model as one document of the draft 2020-12, with the references resolved and without Ajv's own keywords.
import { isJsonObject, type JsonObject } from '@odradek/base'
import { Pattern } from '@odradek/java'
import { Ajv2020 } from 'ajv/dist/2020.js'
import formats from 'ajv-formats'
import { readScaled } from '../json-values.ts'
import { type JsonSchemaModel, mapSubschemas } from './model.ts'

const LEFT_OUT = /^(\$(async|schema|id|anchor|defs|comment)|id|examples|definitions|nullable)$/
const SINCE_2019 = /^(unevaluated|dependent|\$recursive|\$dynamic|m..Contains$)/

/**
 * The returned function throws for an invalid value. `followsNullable` enables OpenAPI's nonstandard `nullable`, and
 * `root` selects a subschema.
 */
export function compileValidator(
  model: JsonSchemaModel,
  { followsNullable = false, root = model.root } = {}
): (value: unknown) => void {
  const targets = new Map<unknown, number>([[root, 0]])
  const translate = (given: unknown): unknown => {
    if (!isJsonObject(given)) return given
    const draft = model.draft(given)
    const isKept = (key: string) =>
      !LEFT_OUT.test(key) && (draft >= 2019 || !SINCE_2019.test(key)) && (draft >= 2020 || key !== 'prefixItems')
    const node = mapSubschemas(Object.fromEntries(Object.entries(given).filter(([key]) => isKept(key))), translate)
    if (followsNullable && given.nullable === true && node.type !== undefined) node.nullable = true
    if (typeof given.$ref === 'string') {
      const target = model.resolve(given)
      if (!targets.has(target)) targets.set(target, targets.size)
      node.$ref = `#/$defs/${targets.get(target)}`
    }
    return upgrade(node)
  }
  const $defs: JsonObject = {}
  // The loop also visits the targets that it adds.
  for (const [target, index] of targets) $defs[index] = translate(target)
  const ajv = createAjv()
  // Ajv would do the bookkeeping for these keywords even if no schema uses them.
  if (!/"(unevaluated|\$dynamic|\$recursive)/.test(JSON.stringify($defs)))
    Object.assign(ajv.opts, { unevaluated: false, dynamicRef: false })
  const validate = ajv.compile({ $ref: '#/$defs/0', $defs })
  return (value) => {
    if (validate(value)) return
    const [{ instancePath = '', message = 'is not valid' } = {}] = validate.errors ?? []
    throw new Error(`${instancePath || 'the value'} ${message}`)
  }
}

/** Older drafts spell tuples and exclusive bounds differently. */
function upgrade(node: JsonObject): JsonObject {
  for (const [bound, exclusive] of Object.entries({ minimum: 'exclusiveMinimum', maximum: 'exclusiveMaximum' })) {
    if (typeof node[exclusive] === 'boolean') node[exclusive] = node[exclusive] ? node[bound] : undefined
  }
  return Array.isArray(node.items) ? { ...node, prefixItems: node.items, items: node.additionalItems } : node
}

function createAjv(): Ajv2020 {
  const regExp = Object.assign((pattern: string) => compilePattern(pattern), { code: 'new RegExp' })
  const ajv = new Ajv2020({ strict: false, logger: false, meta: false, validateSchema: false, code: { regExp } })
  formats.default(ajv, { keywords: false })
  ajv.removeKeyword('multipleOf').addKeyword({
    keyword: 'multipleOf',
    type: 'number',
    schemaType: 'number',
    errors: false,
    error: { message: ({ schema }) => `must be multiple of ${schema}` },
    compile: multipleTest
  })
  return ajv
}

/** Uses exact arithmetic, because in floating point 19.99 is not a multiple of 0.01. */
function multipleTest(step: number): (value: number) => boolean {
  const [digits, exponent] = step.toExponential().split('e')
  const scale = digits.length - Number(exponent)
  const unit = readScaled(step, scale)
  if (!unit) throw new Error('multipleOf must be greater than 0')
  return (value) => Number.isSafeInteger(value / step) || (readScaled(value, scale) ?? 1n) % unit === 0n
}

/** The drafts specify JavaScript regular expressions, but many schemas use Java's syntax. */
export function compilePattern(pattern: string): RegExp {
  try {
    return new RegExp(pattern, 'u')
  } catch {
    try {
      return new Pattern(pattern).anywhere
    } catch (error) {
      // Without the flag u these escapes would be plain letters.
      if (/\\[pPAZzQ]/.test(pattern)) throw error
      return new RegExp(pattern)
    }
  }
}
