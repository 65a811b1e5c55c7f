// Asks the leader what a command has done, which the response to its write does not report.

import { askLeaders } from '@odradek/client/internal'
import { JOB_ID_PARTITION } from '@odradek/protocol'
import type { QueueContext } from '../context.ts'
import { batchCalls } from './log.ts'
import { parseTicket } from './records.ts'

interface WrittenCommand {
  readonly id: string
  readonly offset: number
}

interface Effect {
  /** For a cancellation, whether it has removed a job or a schedule. */
  readonly hasRemoved: boolean | undefined
  /** For a dropped job, the ticket of the pending one that stayed. */
  readonly keptTicket: string | undefined
}

/** Long enough for the election of a leader. */
const TIMEOUT_MS = 15_000

const readers = new WeakMap<QueueContext, (command: WrittenCommand) => Promise<Effect>>()

/** Never rejects, because the command has taken effect. What the leader does not report is undefined. */
export function readEffect(context: QueueContext, command: WrittenCommand): Promise<Effect> {
  const read = readers.getOrInsertComputed(context, () =>
    batchCalls((commands: WrittenCommand[]) => readEffects(context, commands))
  )
  return read(command)
}

async function readEffects(context: QueueContext, commands: WrittenCommand[]): Promise<Effect[]> {
  const ask = async () => {
    const partitions = [{ topic: context.layout.topic, partition: JOB_ID_PARTITION }]
    const query = { groupId: '', limit: 0, isQueue: true, commands }
    const [report] = (await askLeaders(context.cluster, partitions, query, { timeoutMs: TIMEOUT_MS })).values()
    return report.commandEffects
  }

  const effects = await ask().catch(() => undefined)
  return commands.map((_, at) => {
    const { removed = -1, keptTicket } = effects?.at(at) ?? {}
    return { hasRemoved: removed < 0 ? undefined : removed > 0, keptTicket: parseTicket(keptTicket)?.text }
  })
}
