// The options that the manual of 0.11 recommends. Both sides get those that only the user can choose. Only the old side
// gets the others, so the new side must be as good with its defaults. A scenario's own options take precedence.
import type { Release } from '../play/release.ts'
import { HOUR, SECOND } from '../scenario.ts'
import type { Program } from './all.ts'
import { isStateful } from './streams.ts'

const isOutage = (error: unknown) => Object(error).code === 'ECONNREFUSED'

export function applyRecommendations(program: Program, { isOld }: Release): Program {
  switch (program.kind) {
    case 'consumer':
      return {
        retry: 'backoff',
        timeoutMs: 30 * SECOND,
        ...program,
        // No scenario replays dead letters, so `replayTopics` would only give the old side more partitions to assign.
        runOptions: { isOutage },
        settings: {
          ...(isOld && { autoOffsetReset: 'earliest', isolationLevel: 'read_committed' }),
          ...program.settings
        }
      }
    case 'queue':
      return {
        timeoutMs: 20 * SECOND,
        ...program,
        runOptions: { isOutage, attempts: 12, backoff: { initialMs: 5 * SECOND, maxMs: HOUR } },
        settings: { ...(isOld && { keepRetries: true }), ...program.settings }
      }
    case 'streams':
      return {
        ...program,
        settings: {
          errorsDeadLetterQueueTopicName: 'dead',
          ensureExplicitInternalResourceNaming: true,
          streamTimeIdleAdvanceMs: 30 * SECOND,
          // Without state, duplicates corrupt nothing, so the guarantee remains a choice.
          ...((isOld || !isStateful(program)) && { processingGuarantee: 'exactly_once_v2' }),
          ...(isOld && { requireCommittedOffsets: true }),
          ...program.settings
        }
      }
    default:
      // The kafkajs adapter has only `exactFailures`, which is better in some failures and worse in others.
      return program
  }
}
