// The stack and the causes of a handler's error, as headers of a failed job.
import { isError } from '@odradek/base'
import { describeFailure } from './copies.ts'

export const STACK_HEADER = 'dlq.error.stack'
export const CAUSE_HEADER = 'dlq.error.cause'

/** Together with the name and the message, these fit into the 16 KiB that setup.ts reserves for an error. */
const STACK_BYTES_MAX = 4000
const CAUSE_BYTES_MAX = 2000
const CAUSES_MAX = 5

/** Never throws, because the job must be stored as failed whatever its handler threw. */
export function errorDetailHeaders(error: unknown): { key: string; value: string }[] {
  try {
    const stack = isError(error) && typeof error.stack === 'string' ? error.stack : ''
    return [
      { key: STACK_HEADER, value: truncate(stack, STACK_BYTES_MAX) },
      { key: CAUSE_HEADER, value: truncate(describeCauses(error), CAUSE_BYTES_MAX) }
    ].filter(({ value }) => value !== '')
  } catch {
    return []
  }
}

/** One line for each cause, the outermost first. */
function describeCauses(error: unknown): string {
  const chain = [error]
  while (chain.length <= CAUSES_MAX) {
    const { cause } = Object(chain.at(-1))
    if (cause === undefined || cause === null || chain.includes(cause)) break
    chain.push(cause)
  }
  const causes = chain.slice(1).map(describeFailure)
  return causes.map(({ name, message }) => `${name}: ${message}`).join('\n')
}

function truncate(text: string, bytesMax: number): string {
  return text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(bytesMax)).read)
}
