import { type ClientQuotaImage, type MetadataImage, quotaNameKey } from '@odradek/metadata'
import { DescribeClientQuotasRequest, DescribeClientQuotasResponse, ErrorCode, type Input } from '@odradek/protocol'
import { DESCRIBE_CONFIGS, needsCluster } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler } from '../request/handler.ts'

type Component = DescribeClientQuotasRequest['components'][number]
type Entry = NonNullable<DescribeClientQuotasResponse['entries']>[number]

const EXACT = 0
const DEFAULT = 1
const SPECIFIED = 2
const TYPES: readonly string[] = ['user', 'client-id', 'ip']

export const describeClientQuotasHandler = defineHandler<
  BrokerContext,
  DescribeClientQuotasRequest,
  DescribeClientQuotasResponse
>(
  DescribeClientQuotasRequest,
  DescribeClientQuotasResponse,
  (broker, { components, strict }) => {
    const problem = validateComponents(components)
    if (problem !== undefined) return { ...problem, entries: null }
    const isAsked = ({ entity }: ClientQuotaImage): boolean =>
      (!strict || entity.size === components.length) && components.every((component) => matches(component, entity))
    return {
      errorCode: ErrorCode.NONE,
      errorMessage: null,
      entries: candidates(broker.image, components).filter(isAsked).map(describe)
    }
  },
  {
    access: needsCluster(DESCRIBE_CONFIGS),
    responseElements: ({ image }, { components }) => {
      const name = rarestName(image, components)
      return name === undefined ? image.clientQuotas.size : image.quotasByName.count(name)
    }
  }
)

/** Of the names in the filter, the one with the fewest entities. */
function rarestName({ quotasByName }: MetadataImage, components: readonly Component[]): string | undefined {
  return components
    .filter(({ matchType }) => matchType !== SPECIFIED)
    .map(({ entityType, match }) => quotaNameKey(entityType, match))
    .sort((a, b) => quotasByName.count(a) - quotasByName.count(b))
    .at(0)
}

function candidates(image: MetadataImage, components: readonly Component[]): ClientQuotaImage[] {
  const name = rarestName(image, components)
  if (name === undefined) return [...image.clientQuotas.values()]
  return image.quotasByName.keys(name).map((key) => image.clientQuotas.get(key) as ClientQuotaImage)
}

function matches({ entityType, matchType, match }: Component, entity: ClientQuotaImage['entity']): boolean {
  if (!entity.has(entityType)) return false
  return matchType === SPECIFIED || entity.get(entityType) === (matchType === DEFAULT ? null : match)
}

/** Loops take a quarter of the time of `Array.from`, and a response can have thousands of entries. */
function describe({ entity, quotas }: ClientQuotaImage): Entry {
  const entry: Entry = { entity: [], values: [] }
  for (const [entityType, entityName] of entity) entry.entity.push({ entityType, entityName })
  for (const [key, value] of quotas) entry.values.push({ key, value })
  return entry
}

function validateComponents(components: readonly Component[]): Input<DescribeClientQuotasResponse> | undefined {
  const invalid = (errorMessage: string) => ({ errorCode: ErrorCode.INVALID_REQUEST, errorMessage })
  const types = new Set<string>()
  for (const { entityType, matchType, match } of components) {
    if (entityType === '') return invalid('Invalid empty entity type.')
    if (types.has(entityType)) return invalid(`Entity type ${entityType} cannot appear more than once in the filter.`)
    if (!TYPES.includes(entityType))
      return { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: `Unsupported entity type ${entityType}` }
    if (![EXACT, DEFAULT, SPECIFIED].includes(matchType)) return invalid(`Unknown match type ${matchType}`)
    if (matchType === EXACT && match === null)
      return invalid('Request specified MATCH_TYPE_EXACT, but set match string to null.')
    if (matchType !== EXACT && match !== null) {
      const name = matchType === DEFAULT ? 'DEFAULT' : 'SPECIFIED'
      return invalid(`Request specified MATCH_TYPE_${name}, but also specified a match string.`)
    }
    types.add(entityType)
  }
  if (!types.has('ip') || types.size === 1) return undefined
  return invalid(
    'Invalid entity filter component combination. IP filter component should not be used with user or clientId filter component.'
  )
}
