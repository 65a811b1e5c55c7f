// Runs a sink against a server that is a function, in virtual time, and repeats writes as a worker does.
import { type GivenRecord, RetriableError, type Settings, type SinkConnector } from '@odradek/connect'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import { toRecords } from '@odradek/testkit/connect-records'
import { type HttpRequest, type HttpResponse, sleep, type World } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'

const node = createNodeWorld({ logger: { log: () => undefined, isEnabled: () => false } })
const ATTEMPTS_MAX = 100

export type Response = Omit<HttpResponse, 'body'> & { readonly body?: unknown }

export async function openSink(
  name: string,
  settings: Settings,
  respond: (request: HttpRequest) => Response,
  { isStored = false, world }: { isStored?: boolean; world?: World } = {}
) {
  const seen = {
    requests: [] as HttpRequest[],
    rejected: [] as number[],
    warnings: [] as string[],
    waitsMs: [] as number[],
    abort: new AbortController(),
    nowMs: 0,
    endOffset: Number.POSITIVE_INFINITY,
    /** By partition, in place of `endOffset`. */
    endOffsets: [] as number[]
  }
  const request = async (given: HttpRequest): Promise<HttpResponse> => {
    seen.requests.push(given)
    const response = respond(given)
    return { ...response, body: Buffer.from(JSON.stringify(response.body ?? {})) }
  }
  // A simulated world keeps its own clock.
  const base = world ?? { ...node, clock: { now: () => seen.nowMs, monotonicMs: () => seen.nowMs } }
  const connectors = ownConnectors({ ...base, network: { ...base.network, request } }, '1')
  const connector = connectors.find((one) => [one.name, ...(one.aliases ?? [])].includes(name)) as SinkConnector
  connector.check?.(settings, { isStored })
  const sink = await connector.open({
    settings,
    signal: seen.abort.signal,
    reject: async (record, error) => {
      if (settings['errors.tolerance'] !== 'all') throw error
      seen.rejected.push(record.offset)
    },
    endOffset: async ({ partition }) => seen.endOffsets[partition] ?? seen.endOffset,
    log: (message) => void seen.warnings.push(message)
  })
  const write = async (given: readonly GivenRecord[]): Promise<void> => {
    const records = toRecords(given)
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      try {
        return await sink.write(records)
      } catch (error) {
        if (!(error instanceof RetriableError)) throw error
        seen.waitsMs.push(error.retryAfterMs ?? Number.NaN)
        seen.nowMs += error.retryAfterMs ?? 0
        if (world !== undefined) await sleep(world, error.retryAfterMs ?? 0)
      }
    }
    throw new Error('the records still wait')
  }
  return Object.assign(seen, { connector, sink, write, bodies: () => seen.requests.map(({ body }) => String(body)) })
}

export function seeded(seed: number): (limit: number) => number {
  let state = seed * 7919
  return (limit) => {
    state = (state * 48271) % 2147483647
    return state % limit
  }
}
