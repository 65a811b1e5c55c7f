// Looks up the job of a ticket, in a queue with results.
import { buffer } from '@odradek/client'
import { resultsTopic } from '@odradek/protocol'
import type { TicketStatus } from '@odradek/queue'
import type { Clients } from '../cluster/clients.ts'
import { type Content, toContent } from '../records/contents.ts'
import { openExisting } from './queues.ts'

interface TicketQuery {
  readonly queue: string
  readonly ticket: string
  readonly signal: AbortSignal
}

export async function readTicketStatus(
  clients: Pick<Clients, 'admin' | 'openQueue' | 'openResultQueue'>,
  { queue, ticket, signal }: TicketQuery
): Promise<TicketStatus<Content | null>> {
  await (await openExisting(clients, queue)).close()
  await using results = clients.openResultQueue(queue, { value: buffer() })
  const status = await results.status(ticket, { signal })
  return status.state === 'completed' ? { ...status, result: toContent(status.result ?? null) } : status
}

/** Undefined if the queue keeps no results, or the user may not see them. */
export async function findResultsTopic({ admin }: Pick<Clients, 'admin'>, queue: string): Promise<string | undefined> {
  const topic = resultsTopic(queue)
  return (await admin.describeTopics([topic]).outcomes()).values.has(topic) ? topic : undefined
}
