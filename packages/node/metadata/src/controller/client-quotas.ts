// Quotas of users, client ids, pairs of the two, and addresses (AlterClientQuotas).
import { quotaConfigDefinitions } from '@odradek/config'
import type { AlterClientQuotasRequest, AlterClientQuotasResponse } from '@odradek/protocol'
import { type QuotaEntity, quotaEntityKey } from '../image/metadata-image.ts'
import { type MetadataRecord, metadataRecord } from '../records.ts'
import { type ApiError, apiError, NO_ERROR } from './api-error.ts'
import { type ControllerOutcome, type ControllerState, MAX_RECORDS_PER_OPERATION } from './controller-state.ts'

type Entry = AlterClientQuotasRequest['entries'][number]

const USER = 'user'
const CLIENT_ID = 'client-id'
const IP = 'ip'
const IP_QUOTA = 'connection_creation_rate'

export function alterClientQuotas(
  state: ControllerState,
  request: AlterClientQuotasRequest
): ControllerOutcome<AlterClientQuotasResponse> {
  const records: MetadataRecord[] = []
  const seen = new Set<string>()
  const entries = request.entries.map((entry) => {
    const key = quotaEntityKey(toQuotaEntity(entry))
    const isRepeated = seen.has(key)
    seen.add(key)
    const outcome = isRepeated ? invalid('Ignoring duplicate entity') : alterEntity(state, entry, key)
    if (!Array.isArray(outcome)) return { ...outcome, entity: entry.entity }
    records.push(...outcome)
    return { ...NO_ERROR, entity: entry.entity }
  })
  if (records.length > MAX_RECORDS_PER_OPERATION)
    return apiError('POLICY_VIOLATION', 'Unable to perform excessively large batch operation.')
  return { records: request.validateOnly ? [] : records, response: { throttleTimeMs: 0, entries } }
}

export function refusedQuotas(request: AlterClientQuotasRequest, error: ApiError): AlterClientQuotasResponse {
  return { throttleTimeMs: 0, entries: request.entries.map(({ entity }) => ({ ...error, entity })) }
}

function invalid(message: string): ApiError {
  return apiError('INVALID_REQUEST', message)
}

function toQuotaEntity({ entity }: Entry): QuotaEntity {
  return new Map(entity.map(({ entityType, entityName }) => [entityType, entityName]))
}

function alterEntity(state: ControllerState, { entity, ops }: Entry, entityKey: string): MetadataRecord[] | ApiError {
  const problem = entityProblem(entity)
  if (problem !== undefined) return problem
  const current = state.image.clientQuotas.get(entityKey)?.quotas
  const isForAddress = entity.some(({ entityType }) => entityType === IP)
  const records: MetadataRecord[] = []
  const keys = new Set<string>()
  for (const { key, value, remove } of ops) {
    if (keys.has(key)) return invalid(`Duplicate quota key ${key}`)
    keys.add(key)
    const wrong = remove ? undefined : quotaProblem(key, value, isForAddress)
    if (wrong !== undefined) return wrong
    const isChange = remove ? current?.has(key) === true : current?.get(key) !== value
    if (isChange)
      records.push(metadataRecord('ClientQuotaRecord', 0, { entity, key, ...(remove ? { remove } : { value }) }))
  }
  return records
}

function entityProblem(entity: Entry['entity']): ApiError | undefined {
  if (entity.length === 0) return invalid('Invalid empty client quota entity')
  const types = new Set<string>()
  for (const { entityType, entityName } of entity) {
    if (types.has(entityType)) return invalid(`Invalid client quota entity, duplicate entity entry ${entityType}`)
    if (![USER, CLIENT_ID, IP].includes(entityType)) return invalid(`Unhandled client quota entity type: ${entityType}`)
    if (entityName === '') return invalid(`Empty ${entityType} not supported`)
    types.add(entityType)
  }
  if (!types.has(IP)) return undefined
  if (types.size > 1)
    return invalid('Invalid quota entity combination, IP entity should not be combined with User or ClientId')
  const [{ entityName: ip }] = entity
  return ip === null || isAddress(ip) ? undefined : invalid(`${ip} is not a valid IP or resolvable host.`)
}

function isAddress(text: string): boolean {
  if (/^[0-9a-f:.]+$/i.test(text) && URL.canParse(`http://[${text}]`)) return true
  return /^\d{1,3}(\.\d{1,3}){3}$/.test(text) && text.split('.').every((part) => Number(part) < 256)
}

function quotaProblem(key: string, value: number, isForAddress: boolean): ApiError | undefined {
  const definition = quotaConfigDefinitions.get(key)
  if (definition === undefined || (key === IP_QUOTA) !== isForAddress)
    return invalid(`Invalid configuration key ${key}`)
  if (!(value > 0)) return invalid(`Quota ${key} must be greater than 0`)
  if (!Number.isFinite(value)) return invalid(`Quota ${key} must be a finite number`)
  if (definition.type === 'DOUBLE') return undefined
  if (definition.type === 'INT' && value > 2147483647)
    return invalid(`Proposed value for ${key} is too large for an INT.`)
  if (value > 2 ** 63) return invalid(`Proposed value for ${key} is too large for a LONG.`)
  return Math.abs(value % 1) > 1e-6 ? invalid(`${key} cannot be a fractional value.`) : undefined
}
