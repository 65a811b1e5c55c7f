// Where the records of a queue carry a job's ticket (docs/internals/queue.md). Clients write them, and leaders
// look them up.

type Headers = readonly { readonly key: string; readonly value: Buffer | null }[]

/** In a job, its retries and its dead letters. */
export const TICKET_HEADER = 'odradek.job.ticket'
/** The kind of a record in the results topic. */
export const RESULT_KIND_HEADER = 'queue.result'

export function readTicketText(headers: Headers): string | undefined {
  return headers.find(({ key }) => key === TICKET_HEADER)?.value?.toString()
}

export function readResultKind(headers: Headers): string | undefined {
  return headers.find(({ key }) => key === RESULT_KIND_HEADER)?.value?.toString()
}

export function formatTicket(token: string, offset: number): string {
  return `t1.${token}.${offset}`
}

/** The key of a ticket's first record is only its token, because the offset is not known before the write. */
export function toRecordTicket(key: string, offset: number): string {
  return key.includes('.') ? key : formatTicket(key, offset)
}
