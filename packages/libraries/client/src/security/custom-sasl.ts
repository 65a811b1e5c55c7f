// Wraps a SASL mechanism that the application implements. Its function gets a deadline, and its errors are reported as
// authentication failures.
import { errorText, OdradekError } from '@odradek/base'
import type { CustomSaslMechanism, SaslConversation } from '@odradek/transport'
import type { World } from '@odradek/world'
import { endsWithin } from '../network/retry.ts'

const TIMEOUT_MS = 30_000

export function customMechanism(
  world: World,
  name: string,
  authenticate: (conversation: SaslConversation) => Promise<void>
): CustomSaslMechanism {
  return {
    name,
    async authenticate({ host, port, send }) {
      // The function may wrap or swallow a failed exchange, so remember the original error, which decides whether to
      // retry.
      let failure: unknown
      let isOver = false
      const guarded = async (message: Buffer): Promise<Buffer> => {
        if (isOver) throw new Error('The authentication is over')
        return send(message).catch((error) => {
          failure = error
          throw error
        })
      }
      try {
        const work = (async () => authenticate({ host, port, send: guarded }))()
        if (!(await endsWithin(world, work, TIMEOUT_MS))) throw new Error(`it took longer than ${TIMEOUT_MS} ms`)
      } catch (cause) {
        const message = `The authentication with ${name} failed: ${errorText(cause)}`
        failure ??= new OdradekError('SASL_AUTHENTICATION_FAILED', message, { cause })
      }
      isOver = true
      if (failure !== undefined) throw failure
    }
  }
}
