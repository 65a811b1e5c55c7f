// Parses the service's responses, and distinguishes them from those of a proxy or another server at the same address.
import { type Failure, KafkaHttpError, noResponse } from './error.ts'
import { decodeEvent, type FollowEvent } from './records.ts'

/** Another server may answer every request with status 200, so the body must contain the array `list`. */
export async function readJson<T>(response: Response, list: keyof T, signal: AbortSignal | undefined): Promise<T> {
  if (!response.headers.get('content-type')?.startsWith('application/json')) throw foreignResponse(response)
  const body = (await response.json().catch((cause) => {
    signal?.throwIfAborted()
    throw noResponse('The response was interrupted', cause)
  })) as T | null
  if (!body || !Array.isArray(body[list])) throw foreignResponse(response)
  return body
}

export async function readFailure(response: Response, { isSend }: { isSend: boolean }): Promise<KafkaHttpError> {
  const { status } = response
  const failure = (await response.json().catch(() => undefined)) as (Failure & { stored?: 'no' }) | undefined
  // A gateway may fail after forwarding a send, and its error may have a code too.
  const isFromGateway = isSend && status > 500 && !failure?.records && failure?.stored !== 'no'
  if (typeof failure?.code !== 'string' || isFromGateway) return foreignResponse(response)
  return new KafkaHttpError({ ...failure, status, retryAfterMs: parseRetryAfterMs(response) })
}

/** Yields server-sent events until the stream ends, which is always an error. `withTimeout` wraps each read. */
export async function* readEvents(
  response: Response,
  withTimeout: <T>(reading: Promise<T>) => Promise<T>
): AsyncGenerator<FollowEvent> {
  if (response.body === null || !response.headers.get('content-type')?.startsWith('text/event-stream'))
    throw foreignResponse(response)
  const reader = response.body.getReader()
  const decoder = new TextDecoder()

  for (let rest = ''; ;) {
    const { done, value } = await withTimeout(
      reader.read().catch((cause) => Promise.reject(noResponse('The stream was interrupted', cause)))
    )
    if (done) throw noResponse('The stream has ended')
    const blocks = (rest + decoder.decode(value, { stream: true })).split('\n\n')
    rest = blocks.pop() ?? ''

    for (const block of blocks) {
      const lines = block.split('\n')
      const [cursor, data] = ['id: ', 'data: '].map((name) =>
        lines.find((line) => line.startsWith(name))?.slice(name.length)
      )
      const event = data === undefined ? undefined : JSON.parse(data)
      if (event?.type === 'end') throw new KafkaHttpError(event)
      if (event !== undefined && cursor !== undefined) yield { ...decodeEvent(event), cursor }
    }
  }
}

/** The header holds seconds, or a date on the server's clock. */
function parseRetryAfterMs({ headers }: Response): number | undefined {
  const value = headers.get('retry-after') ?? ''
  if (/^\d+$/.test(value)) return Number(value) * 1000
  const delayMs = Date.parse(value) - Date.parse(headers.get('date') ?? '')
  return delayMs >= 0 ? delayMs : undefined
}

const foreignResponse = (response: Response): KafkaHttpError =>
  new KafkaHttpError({
    status: response.status,
    code: 'NO_RESPONSE',
    message: `A server other than the HTTP service responded with status ${response.status}`,
    retryAfterMs: parseRetryAfterMs(response)
  })
