// The record that a topic's replicas follow the number of machines, and the tagged field GROWTH, with which a creator
// asks for it (docs/internals/growth.md). Both are JSON.
import { ExtensionTag, extensionField, readExtension } from '../extensions.ts'
import { parseObject, RECORDED_DECLARATIONS } from './messages.ts'

/** The name of the ConfigRecord. It is not a defined setting, and DescribeConfigs returns it only when asked by name. */
export const RECORDED_GROWTH = 'odradek.growth'

/** True for the ConfigRecords of a topic that are not settings. */
export const isTopicRecord = (name: string): boolean => name === RECORDED_GROWTH || name === RECORDED_DECLARATIONS

export interface Growth {
  /** The topic gets a replica on each machine, up to this number. */
  readonly replicas: number
  /** The number is a declared factor that was capped, and not a default. */
  readonly isDeclared?: boolean | undefined
  /** The state of a min.insync.replicas that the controller manages. Undefined if it is explicit. */
  readonly minIsr?: 'low' | 'raised' | undefined
}

/** Without a field, the replication factor in the request is only the creator's default. */
export interface GrowthRequest {
  /** The declared factor, of which the request has as much as the cluster can hold. */
  readonly declared?: number | undefined
  /** The topic from which the factor was copied. The new topic grows if that one does. */
  readonly like?: string | undefined
}

const isFactor = (value: unknown): value is number => Number.isInteger(value) && Number(value) > 0

/** Undefined for a topic that does not grow, which includes a malformed record. */
export function parseGrowth(text: string | null | undefined): Growth | undefined {
  const { replicas, isDeclared, minIsr } = parseObject(text ?? undefined) ?? {}
  if (!isFactor(replicas)) return undefined
  return {
    replicas,
    isDeclared: isDeclared === true || undefined,
    minIsr: minIsr === 'low' || minIsr === 'raised' ? minIsr : undefined
  }
}

export const formatGrowth = (growth: Growth | undefined): string => JSON.stringify(growth ?? {})

export function growthField(request: GrowthRequest = {}) {
  return extensionField(ExtensionTag.GROWTH, Buffer.from(JSON.stringify(request)))
}

/** Undefined if the field is missing or malformed. */
export function readGrowthRequest(message: Parameters<typeof readExtension>[0]): GrowthRequest | undefined {
  const request = parseObject(readExtension(message, ExtensionTag.GROWTH)?.toString())
  const { declared = 1, like = '' } = request ?? {}
  return isFactor(declared) && typeof like === 'string' ? request : undefined
}
