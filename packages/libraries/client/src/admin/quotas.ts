import { ownEntries } from '@odradek/base'
import {
  AlterClientQuotasRequest,
  AlterClientQuotasResponse,
  DescribeClientQuotasRequest,
  DescribeClientQuotasResponse,
  ErrorCode
} from '@odradek/protocol'
import { rejectUnknownNames } from '@odradek/world'
import { errorForCode } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import type { CallOptions } from '../types.ts'
import { drive, toAnyNode } from './driver.ts'
import type { KeyedResult } from './keyed-result.ts'

export type QuotaEntityType = 'user' | 'client-id' | 'ip'
/** The entity that a quota applies to, as a name for each entity type. null selects that type's default. */
export type QuotaEntity = { readonly [T in QuotaEntityType]?: string | null }

export interface ClientQuota {
  readonly entity: QuotaEntity
  /** The quota values by name, such as `producer_byte_rate`. */
  readonly quotas: Readonly<Record<string, number>>
}

export interface ClientQuotaAlteration {
  readonly entity: QuotaEntity
  /** The new quota values by name. null removes a quota. */
  readonly ops: Readonly<Record<string, number | null>>
}

/** Filters by entity type: a name, null for the default of the type, or `any` for every entity with that type. */
export interface ClientQuotaFilter {
  readonly components: { readonly [T in QuotaEntityType]?: string | null | { readonly any: true } }
  /** Excludes entities that have types other than those in `components`. Default false. */
  readonly strict?: boolean
}

/** Returns the key that identifies an entity in results, for example `user=alice,client-id=<default>`. */
export function quotaEntityKey(entity: QuotaEntity): string {
  return definedEntries(entity)
    .map(([type, name]) => `${type}=${name ?? '<default>'}`)
    .sort()
    .join(',')
}

const definedEntries = <V>(given: Readonly<Record<string, V>>) =>
  ownEntries(given).filter(([, value]) => value !== undefined)

const EXACT = 0
const DEFAULT = 1
const ANY = 2

export async function describeClientQuotas(
  cluster: Cluster,
  filter: ClientQuotaFilter = { components: {} },
  options: CallOptions = {}
): Promise<readonly ClientQuota[]> {
  rejectUnknownNames('The filter of describeClientQuotas()', filter, ['components', 'strict'])
  const components = ownEntries(filter.components).map(([entityType, match]) => {
    if (match === null) return { entityType, matchType: DEFAULT, match: null }
    if (typeof match === 'string') return { entityType, matchType: EXACT, match }
    return { entityType, matchType: ANY, match: null }
  })
  const body = { components, strict: filter.strict ?? false }
  const response = await cluster.call(
    { anyNode: true },
    DescribeClientQuotasRequest,
    DescribeClientQuotasResponse,
    body,
    {
      ...options,
      findError: ({ errorCode, errorMessage }) => errorForCode(errorCode, errorMessage)
    }
  )
  return (response.entries ?? []).map(({ entity, values }) => ({
    entity: toQuotaEntity(entity),
    quotas: Object.fromEntries(values.map(({ key, value }) => [key, value]))
  }))
}

function toQuotaEntity(parts: readonly { entityType: string; entityName: string | null }[]): QuotaEntity {
  return Object.fromEntries(parts.map(({ entityType, entityName }) => [entityType, entityName]))
}

/** Results are keyed by entity, for example `user=alice,client-id=<default>`. */
export function alterClientQuotas(
  cluster: Cluster,
  alterations: readonly ClientQuotaAlteration[],
  options: CallOptions & { readonly validateOnly?: boolean } = {}
): KeyedResult<void> {
  const wanted = Map.groupBy(alterations, ({ entity }) => quotaEntityKey(entity))
  return drive<void>(
    cluster,
    {
      what: 'alterClientQuotas',
      keys: [...wanted.keys()],
      route: toAnyNode,
      retryOn: new Set([ErrorCode.NOT_CONTROLLER]),
      isWrite: true,
      async send({ target, keys }, signal, write) {
        const entries = keys.map((key) => {
          const own = wanted.get(key) as ClientQuotaAlteration[]
          const ops = new Map(own.flatMap((each) => definedEntries(each.ops)))
          return {
            entity: definedEntries(own[0].entity).map(([entityType, entityName]) => ({ entityType, entityName })),
            ops: [...ops].map(([quota, value]) => ({ key: quota, value: value ?? 0, remove: value === null }))
          }
        })
        const body = { entries, validateOnly: options.validateOnly ?? false }
        const response = await write(target, AlterClientQuotasRequest, AlterClientQuotasResponse, body, {
          signal
        })
        return response.entries.map((entry) => [
          quotaEntityKey(toQuotaEntity(entry.entity)),
          errorForCode(entry.errorCode, entry.errorMessage)
        ])
      }
    },
    options
  )
}
