// Finds the stored version that a request's schema stands for.
//
// A topic may hold texts of this registry and of Confluent's, which prints the same request differently. A request is
// therefore tried in both forms. Equal texts come before equivalent ones, because a subject can have several equivalent
// versions, and each request must keep the id that it got.
import type { SchemaRequest } from './bodies.ts'
import type { Form } from './formats/format.ts'
import { compareTexts, isSameJson } from './json.ts'
import { type Content, pickContent, type Reference, schemaTypeName, type Version } from './records.ts'
import { Refusal } from './refusal.ts'
import type { Located, Schemas } from './schemas.ts'
import type { State } from './state.ts'

export const VERSION_PROPERTY = 'confluent:version'

export interface Search {
  readonly state: State
  readonly schemas: Schemas
  readonly subject: string
  readonly request: SchemaRequest
  readonly normalize: boolean
  readonly foldsMaps?: boolean
  /** Also accepts a version that a registration would not reuse. This is a lookup's last resort. */
  readonly isLoose?: boolean
}

/** `content` has the request's schema as it would be stored. */
export function findMatch(search: Search, content: Located, versions: readonly Version[]): Version | undefined {
  const { state, subject, isLoose } = search
  const normalize = search.normalize || state.config(subject).normalize === true
  const find = (isLenient: boolean) =>
    findSchema(search, content, { normalize, alike: versions.filter(attributeTest(content, { normalize, isLenient })) })
  return find(false) ?? (state.traits.matchesAttributesLeniently || isLoose ? find(true) : undefined)
}

function findSchema(
  search: Search,
  content: Located,
  { normalize, alike }: { normalize: boolean; alike: readonly Version[] }
): Version | undefined {
  const { state, schemas, isLoose } = search
  if (alike.length === 0) return undefined

  const forms: Located[] = []
  for (const form of requestForms(search, content, { normalize })) {
    const found = alike.findLast(({ schema }) => schema === form.schema)
    if (found !== undefined) return found
    if (!forms.some(({ schema }) => schema === form.schema)) forms.push(form)
  }

  // Confluent normalizes only the request, and adds a version if the stored one is in another order.
  const isSorted = normalize && (!state.traits.normalizesOnlyRequest || isLoose === true)
  const identity = (each: Located) => schemas.identity(state, each, { normalize: isSorted })
  for (const form of forms) {
    const found = alike.findLast((each) => identity(each) === identity(form))
    if (found !== undefined) return found
  }
  return undefined
}

/** The texts that either registry may have stored for the request, in the order of preference. */
function* requestForms(search: Search, content: Located, { normalize }: { normalize: boolean }): Generator<Located> {
  const { state, schemas, request, foldsMaps, isLoose } = search
  yield content
  if (request.schema.trim() === '') return

  // By default, a registration that only adds an option to a descriptor creates a version.
  const others: Form[] = state.traits.storesConfluentText
    ? ['exact', 'own']
    : isLoose
      ? ['lossless', 'stored']
      : ['lossless']
  const sent = { ...content, schema: request.schema }
  try {
    for (const form of others)
      yield { ...content, schema: schemas.ask(state, sent, { kind: 'canonical', normalize, foldsMaps, form }) }
  } catch (error) {
    // A stored schema that cannot be parsed has only its own text.
    if (!(error instanceof Refusal)) throw error
  }
}

/**
 * Tests whether a version equals the content in everything but the schema's text. With `isLenient`, as in Confluent's
 * registry, content without references matches a version with any, and `normalize` ignores a repeated reference.
 */
function attributeTest(
  content: Content,
  { normalize, isLenient }: { normalize: boolean; isLenient: boolean }
): (version: Version) => boolean {
  // A generated Java class embeds its Avro schema with all references inlined.
  const isWhole = (isLenient || schemaTypeName(content) === 'AVRO') && !content.references?.length
  const comparable = (references: readonly Reference[]) => {
    if (!normalize) return references
    const sorted = references.toSorted((a, b) => compareTexts(a.name, b.name))
    return isLenient ? sorted.filter((each, at) => !isSameJson(each, sorted[at - 1])) : sorted
  }
  // The registry sets the version property itself, so that property does not distinguish schemas.
  const attributes = (each: Content) => ({
    ...pickContent(each),
    schema: undefined,
    references: isWhole ? [] : comparable(each.references ?? []),
    metadata: [
      each.metadata?.tags ?? {},
      { ...each.metadata?.properties, [VERSION_PROPERTY]: undefined },
      each.metadata?.sensitive ?? []
    ],
    ruleSet: each.ruleSet ?? {}
  })
  const wanted = attributes(content)
  return (version) => isSameJson(attributes(version), wanted)
}
