// Finds the stored version that a request's schema stands for.
import type { SchemaRequest } from './bodies.ts'
import { compareTexts, isSameJson } from './json.ts'
import { type Content, pickContent, schemaTypeName, type Version } from './records.ts'
import type { Located, Schemas } from './schemas.ts'
import type { State } from './state.ts'

export const VERSION_PROPERTY = 'confluent:version'

export interface Search {
  readonly state: State
  readonly schemas: Schemas
  readonly subject: string
  readonly request: SchemaRequest
  readonly normalize: boolean
}

export function findMatch(candidate: Search, content: Located, versions: readonly Version[]): Version | undefined {
  const { state, schemas, subject } = candidate
  const normalize = candidate.normalize || state.config(subject).normalize === true
  const identity = (each: Located) => schemas.identity(state, each, { normalize })
  // A generated Java class embeds its schema with all references inlined.
  const isWhole = schemaTypeName(content) === 'AVRO' && !content.references?.length
  // The registry sets the version property itself, so that property does not distinguish schemas.
  const attributes = (each: Content) => ({
    ...pickContent(each),
    schema: undefined,
    references: isWhole
      ? []
      : (each.references ?? []).toSorted((a, b) => (normalize ? compareTexts(a.name, b.name) : 0)),
    metadata: [
      each.metadata?.tags ?? {},
      { ...each.metadata?.properties, [VERSION_PROPERTY]: undefined },
      each.metadata?.sensitive ?? []
    ],
    ruleSet: each.ruleSet ?? {}
  })
  const wanted = attributes(content)
  const isAlike = (each: Version) => isSameJson(attributes(each), wanted)
  return (
    versions.findLast((each) => each.schema === content.schema && isAlike(each)) ??
    versions.findLast((each) => isAlike(each) && identity(each) === identity(content))
  )
}
