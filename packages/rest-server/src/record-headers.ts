// The record header in which the service stores the id of a send.

export const SEND_ID_HEADER = 'odradek.send.id'

/** Separates the send id from the sender's own headers, so that HTTP readers get exactly the headers that were sent. */
export function splitSendId<H extends { readonly key: string; readonly value: Buffer | null }>(
  all: readonly H[]
): { sendId: string | undefined; headers: readonly H[] } {
  const header = all.findLast(({ key }) => key === SEND_ID_HEADER)
  if (header === undefined) return { sendId: undefined, headers: all }
  return { sendId: header.value?.toString(), headers: all.filter((each) => each !== header) }
}
