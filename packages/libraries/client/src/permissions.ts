// Asks the broker what the user may do, so that an action of several steps is refused before its first one. Only a
// definite denial counts: a missing topic, or a broker that reports no operations, leaves the decision to the steps.
import { ErrorCode } from '@odradek/protocol'
import type { Admin } from './admin/admin.ts'
import { KafkaError } from './errors.ts'

const NAMES = { READ: 'Read', WRITE: 'Write', DELETE: 'Delete' } as const

type Operation = keyof typeof NAMES
type Options = { readonly signal?: AbortSignal | undefined }

export async function listDeniedTopics(
  admin: Admin,
  operation: Operation,
  topics: readonly string[],
  { signal }: Options = {}
): Promise<string[]> {
  if (topics.length === 0) return []
  const { values, errors } = await admin
    .describeTopics(topics, { includeAuthorizedOperations: true, signal })
    .outcomes()
  return topics.filter((topic) => {
    const isHidden = errors.get(topic)?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
    return isHidden || values.get(topic)?.authorizedOperations?.includes(operation) === false
  })
}

export async function requireTopicPermission(
  admin: Admin,
  operation: Operation,
  topics: readonly string[],
  options: Options = {}
): Promise<void> {
  const [denied] = await listDeniedTopics(admin, operation, topics, options)
  if (denied !== undefined) throw permissionDenied(operation, 'topic', denied)
}

export function permissionDenied(operation: Operation, type: 'topic' | 'group', name: string): KafkaError {
  const code = type === 'topic' ? ErrorCode.TOPIC_AUTHORIZATION_FAILED : ErrorCode.GROUP_AUTHORIZATION_FAILED
  const message = `Nothing was changed: the user needs the ${NAMES[operation]} permission on the ${type} ${name}`
  return new KafkaError(code, { message })
}
