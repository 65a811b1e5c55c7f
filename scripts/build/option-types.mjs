// Under `exactOptionalPropertyTypes`, `clientId?: string` rejects `clientId: process.env.ID`. Odradek treats an undefined
// option as absent, so the build adds `| undefined` to the optional properties of its inputs. Results keep their exact
// types, because programs assign them to types of their own.
// test/package/tarball.ts checks the inputs.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, sep } from 'node:path'

/**
 * The names of the types that programs pass in. Types that are written out in a parameter are inputs too. Grants, ACL
 * filters and credentials stay exact, because a missing field there allows or deletes more.
 */
const INPUT = /(Options|Settings|Configs|Listener|Creation|Security)$|^New[A-Z]/
const OTHER_INPUTS = [
  'ApplicationMetric',
  'DefaultSerdes',
  'DropsTombstones',
  'FeatureUpdate',
  'GroupOffsetsSpec',
  'OffsetQuery',
  'ProducerRecord',
  'RequestFault',
  'StoreQueryRequest'
]
const SIGNATURES = ['TSDeclareFunction', 'TSEmptyBodyFunctionExpression', 'TSMethodSignature', 'TSFunctionType']

/** Yields the replacements `{ start, end, text }` for the optional properties in `node`. */
function* findEdits(node, source, isInput) {
  if (typeof node !== 'object' || node === null) return
  if (isInput && node.type === 'TSTypeReference' && node.typeName.name === 'Partial') {
    const [{ start, end }] = node.typeArguments.params
    const whole = `(${source.slice(start, end)})`
    yield { start: node.start, end: node.end, text: `{ [Key in keyof ${whole}]?: ${whole}[Key] | undefined }` }
    return
  }
  if (isInput && node.optional === true) {
    if (node.type === 'TSPropertySignature') yield* addUndefined(node.typeAnnotation.typeAnnotation)
    if (node.type === 'TSMappedType') yield* addUndefined(node.typeAnnotation)
  }

  const name = /^TS(Interface|TypeAlias)Declaration$/.test(node.type) ? node.id.name : ''
  const isNamedInput = INPUT.test(name) || OTHER_INPUTS.includes(name)
  for (const [key, child] of Object.entries(node)) {
    // The parameters of a callback are results.
    const isParameter = key === 'params' && SIGNATURES.includes(node.type)
    yield* findEdits(child, source, isParameter ? !isInput : isInput || isNamedInput)
  }
}

function* addUndefined({ type, types, start, end }) {
  if (types?.some((each) => each.type === 'TSUndefinedKeyword')) return
  const needsParentheses = /^TS(Function|Constructor|Conditional)Type$/.test(type)
  if (needsParentheses) yield { start, end: start, text: '(' }
  yield { start: end, end, text: `${needsParentheses ? ')' : ''} | undefined` }
}

/** Edits the declarations in `folder`, except those of the kafkajs adapter, which match kafkajs's own. */
export async function acceptUndefinedOptions(folder) {
  const { parseAst } = await import('rolldown/parseAst')
  for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
    if (!name.endsWith('.d.ts') || name.split(sep).includes('kafkajs')) continue
    let source = readFileSync(join(folder, name), 'utf8')
    const edits = [...findEdits(parseAst(source, { lang: 'dts' }), source, false)].sort((a, b) => b.start - a.start)
    for (const { start, end, text } of edits) source = source.slice(0, start) + text + source.slice(end)
    if (edits.length > 0) writeFileSync(join(folder, name), source)
  }
}
