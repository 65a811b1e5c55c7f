// The control channel of `odradek test-host`: one JSON object per line, in both directions. Every line that is not
// blank gets exactly one reply, and no line ends the channel. Requests run concurrently, so replies carry their ids.
import { errorText, OdradekError, VERSION } from '@odradek/base'
import { checkNames } from '../check-names.ts'
import { Clusters } from './clusters.ts'
import { LINE_BYTES_MAX, readLines } from './lines.ts'
import { isObject, readCall } from './params.ts'

/** Changes only if an existing client would break. Adding a method, a parameter or a result field does not. */
const PROTOCOL_VERSION = 1
const PENDING_MAX = 1000

export interface Channel {
  readonly input: AsyncIterable<Uint8Array>
  /** Resolves when the line has been written. */
  write(line: string): Promise<void>
  /** Called at the end of the input, before the remaining requests finish. */
  onInputEnd?(): void
}

/** Resolves after the input has ended, all requests have their replies, and all brokers are closed. */
export async function serveChannel({ input, write, onInputEnd }: Channel): Promise<void> {
  const clusters = new Clusters()
  const pending = new Set<Promise<void>>()
  const send = (message: object): Promise<void> => write(`${JSON.stringify(message)}\n`)

  await send({ protocol: PROTOCOL_VERSION, version: VERSION })
  for await (const line of readLines(input)) {
    const replied: Promise<void> = replyTo(line, clusters)
      .then((reply) => reply && send(reply))
      .finally(() => pending.delete(replied))
    pending.add(replied)
    if (pending.size >= PENDING_MAX) await Promise.race(pending)
  }

  onInputEnd?.()
  await Promise.all(pending)
  await clusters.closeAll()
}

/** Never rejects. Returns undefined for a blank line. */
async function replyTo(line: Uint8Array | undefined, clusters: Clusters): Promise<object | undefined> {
  let id: string | number | null = null
  try {
    const request = parseLine(line)
    if (request === undefined) return undefined
    id = readId(request.id)
    checkNames('A request', request, ['id', 'method', 'params'])
    return { id, result: (await clusters.run(readCall(request.method, request.params))) ?? null }
  } catch (error) {
    if (!(error instanceof OdradekError)) return { id, error: { code: 'TOOL_FAILED', message: errorText(error) } }
    const { code, message, reason, details } = error
    return { id, error: { code, message, reason, details } }
  }
}

function parseLine(line: Uint8Array | undefined): Record<string, unknown> | undefined {
  if (line === undefined) throw new OdradekError('INPUT_INVALID', `A line may have at most ${LINE_BYTES_MAX} bytes`)

  let request: unknown
  try {
    // The decoder drops a byte order mark.
    const text = new TextDecoder('utf-8', { fatal: true }).decode(line).trim()
    if (text === '') return undefined
    request = JSON.parse(text)
  } catch (error) {
    throw new OdradekError('INPUT_INVALID', `The line is not JSON in UTF-8: ${errorText(error)}`)
  }
  if (isObject(request)) return request
  throw new OdradekError('INPUT_INVALID', 'A request must be an object such as {"id":1,"method":"startKafka"}')
}

function readId(id: unknown = null): string | number | null {
  if (id === null || typeof id === 'string' || Number.isSafeInteger(id)) return id as string | number | null
  throw new OdradekError('INPUT_INVALID', 'The id of a request must be a string, or a whole number below 2^53')
}
