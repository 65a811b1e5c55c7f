// DescribeUserScramCredentials returns mechanisms and iterations, and nothing that helps to log in.
import { type MetadataImage, scramCredentialKey, scramMechanisms } from '@odradek/metadata'
import { DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse, ErrorCode } from '@odradek/protocol'
import { PLAIN_USER_QUERY } from '@odradek/security'
import { DESCRIBE, needsCluster } from '../access/access.ts'
import type { NodeContext } from '../context/node-context.ts'
import { defineHandler } from '../request/handler.ts'

type Result = DescribeUserScramCredentialsResponse['results'][number]

export const describeUserScramCredentialsHandler = defineHandler<
  NodeContext,
  DescribeUserScramCredentialsRequest,
  DescribeUserScramCredentialsResponse
>(
  DescribeUserScramCredentialsRequest,
  DescribeUserScramCredentialsResponse,
  (node, { users }) => {
    const { image } = node
    const results = users?.length
      ? Array.from(
          Map.groupBy(users, ({ name }) => name),
          ([user, mentions]) => findPlainUser(node, user) ?? describeUser(image, user, mentions.length)
        )
      : describeAllUsers(image)
    return { errorCode: ErrorCode.NONE, errorMessage: null, results }
  },
  {
    access: needsCluster(DESCRIBE),
    responseElements: ({ image }, { users }) => users?.length || image.scramCredentials.size
  }
)

/** One pass over the credentials costs a fraction of a lookup for each user and mechanism. */
function describeAllUsers({ scramCredentials }: MetadataImage): Result[] {
  const results = new Map<string, Result>()
  for (const { user, mechanism, iterations } of scramCredentials.values()) {
    const info = { mechanism, iterations }
    const known = results.get(user)
    if (known === undefined)
      results.set(user, { user, errorCode: ErrorCode.NONE, errorMessage: null, credentialInfos: [info] })
    else known.credentialInfos = [...known.credentialInfos, info].sort((a, b) => a.mechanism - b.mechanism)
  }
  return [...results.values()]
}

function findPlainUser({ config, authentication }: NodeContext, query: string): Result | undefined {
  if (!query.startsWith(PLAIN_USER_QUERY)) return undefined
  const name = query.slice(PLAIN_USER_QUERY.length)
  const exists = config.listeners.some(({ listenerName }) => authentication.listeners.hasPlainUser(listenerName, name))
  return exists ? { user: query, errorCode: ErrorCode.NONE, errorMessage: null, credentialInfos: [] } : undefined
}

function describeUser({ scramCredentials }: MetadataImage, user: string, mentions: number): Result {
  if (mentions > 1) {
    const errorMessage = `Cannot describe SCRAM credentials for the same user twice in a single request: ${user}`
    return { user, errorCode: ErrorCode.DUPLICATE_RESOURCE, errorMessage, credentialInfos: [] }
  }
  const credentialInfos = scramMechanisms
    .map(({ type }) => scramCredentials.get(scramCredentialKey(type, user)))
    .filter((credential) => credential !== undefined)
    .map(({ mechanism, iterations }) => ({ mechanism, iterations }))
  if (credentialInfos.length === 0) {
    const errorMessage = `Attempt to describe a user credential that does not exist: ${user}`
    return { user, errorCode: ErrorCode.RESOURCE_NOT_FOUND, errorMessage, credentialInfos }
  }
  return { user, errorCode: ErrorCode.NONE, errorMessage: null, credentialInfos }
}
