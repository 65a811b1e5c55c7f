// Explains why a topic that the application reads is absent from the cluster's list of topics.
import { type Admin, KafkaError } from '@odradek/client'
import { listDeniedTopics } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'

/** The list omits topics that the user may not see. Only a request by name distinguishes them from missing topics. */
export async function rejectUnlisted(
  admin: Admin,
  inputs: readonly string[],
  globals: readonly string[]
): Promise<void> {
  const denied = await listDeniedTopics(admin, 'READ', [...inputs, ...globals])
  if (denied.length > 0) {
    const message = `The application needs the permission Read on ${denied.join(', ')}. The role streams-application has all permissions that an application needs`
    // A hidden input has the code of a missing one, because programs retry on it until the topic and its ACLs exist.
    const code = inputs.length > 0 ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.TOPIC_AUTHORIZATION_FAILED
    const details = { operation: 'Read', resourceType: 'topic', resourceName: denied[0] }
    throw new KafkaError(code, { message, retriable: false, reason: 'PERMISSION_MISSING', details })
  }

  // A global store reports its own missing topic.
  if (inputs.length === 0) return
  const message = `The application reads ${inputs.join(', ')}, which ${inputs.length === 1 ? 'does' : 'do'} not exist: create it first`
  throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, { message, retriable: false })
}
