// Users of SCRAM (AlterUserScramCredentials). The request contains the salted password. Only the keys derived from it
// are stored: they can verify a client, but cannot be used to log in.
import type { AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse } from '@odradek/protocol'
import { scramCredentialKey } from '../image/metadata-image.ts'
import { type MetadataRecord, metadataRecord } from '../records.ts'
import { MAX_SCRAM_ITERATIONS, scramKeys, scramMechanisms } from '../scram-credentials.ts'
import { type ApiError, apiError, NO_ERROR } from './api-error.ts'
import { type ControllerOutcome, type ControllerState, MAX_RECORDS_PER_OPERATION } from './controller-state.ts'
import { removeTokensOf } from './delegation-tokens.ts'

type Request = AlterUserScramCredentialsRequest
type Upsertion = Request['upsertions'][number]
type Deletion = Request['deletions'][number]

export function alterScramUsers(
  state: ControllerState,
  request: Request
): ControllerOutcome<AlterUserScramCredentialsResponse> {
  const outcomes = new Map<string, MetadataRecord | ApiError>()
  const alter = (user: string, outcome: () => MetadataRecord | ApiError): void => {
    const before = outcomes.get(user)
    const isRefused = before !== undefined && !('type' in before)
    if (isRefused) return

    outcomes.set(
      user,
      before !== undefined
        ? apiError('DUPLICATE_RESOURCE', 'A user credential cannot be altered twice in the same request')
        : outcome()
    )
  }
  const isSupported = state.image.metadataVersion.scram
  const unsupported = apiError('UNSUPPORTED_VERSION', 'The current metadata.version does not support SCRAM')
  for (const deletion of request.deletions)
    alter(deletion.name, () => (isSupported ? remove(state, deletion) : unsupported))
  for (const upsertion of request.upsertions)
    alter(upsertion.name, () => (isSupported ? upsert(upsertion) : unsupported))
  const records = [...outcomes.values()].filter((outcome): outcome is MetadataRecord => 'type' in outcome)
  if (records.length > MAX_RECORDS_PER_OPERATION)
    return apiError('POLICY_VIOLATION', 'Unable to perform excessively large batch operation.')
  const results = Array.from(outcomes, ([user, outcome]) => ({ user, ...('type' in outcome ? NO_ERROR : outcome) }))

  // The tokens come first: many records are split into several batches, and a retry needs the credential to exist.
  const removedUsers = request.deletions
    .filter((deletion) => 'type' in (outcomes.get(deletion.name) ?? {}) && isLastCredential(state, deletion))
    .map(({ name }) => `User:${name}`)
  const tokenRecords = removeTokensOf(state, new Set(removedUsers))
  return { records: [...tokenRecords, ...records], response: { throttleTimeMs: 0, results } }
}

function isLastCredential({ image }: ControllerState, { name, mechanism }: Deletion): boolean {
  return scramMechanisms.every(
    ({ type }) => type === mechanism || !image.scramCredentials.has(scramCredentialKey(type, name))
  )
}

export function refusedScramUsers(
  { deletions, upsertions }: Request,
  error: ApiError
): AlterUserScramCredentialsResponse {
  const users = new Set([...deletions, ...upsertions].map(({ name }) => name))
  return { throttleTimeMs: 0, results: Array.from(users, (user) => ({ user, ...error })) }
}

function remove({ image }: ControllerState, { name, mechanism }: Deletion): MetadataRecord | ApiError {
  const problem = validateCredential(name, mechanism)
  if (problem !== undefined) return problem
  if (!image.scramCredentials.has(scramCredentialKey(mechanism, name)))
    return apiError('RESOURCE_NOT_FOUND', 'Attempt to delete a user credential that does not exist')
  return metadataRecord('RemoveUserScramCredentialRecord', 0, { name, mechanism })
}

function upsert({ name, mechanism: type, iterations, salt, saltedPassword }: Upsertion): MetadataRecord | ApiError {
  const problem = validateCredential(name, type)
  const mechanism = scramMechanisms.find((known) => known.type === type)
  if (problem !== undefined || mechanism === undefined) return problem ?? apiError('UNSUPPORTED_SASL_MECHANISM')
  if (iterations < mechanism.minIterations) return apiError('UNACCEPTABLE_CREDENTIAL', 'Too few iterations')
  if (iterations > MAX_SCRAM_ITERATIONS) return apiError('UNACCEPTABLE_CREDENTIAL', 'Too many iterations')
  if (salt.length === 0) return apiError('UNACCEPTABLE_CREDENTIAL', 'The salt must not be empty')
  // Copies the values, because a view would keep the whole request in memory.
  const fields = {
    name,
    mechanism: type,
    salt: Buffer.from(salt),
    iterations,
    ...scramKeys(mechanism.hash, saltedPassword)
  }
  return metadataRecord('UserScramCredentialRecord', 0, fields)
}

function validateCredential(user: string, mechanism: number): ApiError | undefined {
  if (user === '') return apiError('UNACCEPTABLE_CREDENTIAL', 'Username must not be empty')
  return scramMechanisms.some(({ type }) => type === mechanism)
    ? undefined
    : apiError('UNSUPPORTED_SASL_MECHANISM', 'Unknown SCRAM mechanism')
}
