// GET /metrics. It only serves scrapers, with few connections, short requests and short timeouts.
import type { HostPort } from '@odradek/config'
import type { Listener, World } from '@odradek/world'

const DEADLINE_MS = 10_000
const LIMITS = {
  connectionsMax: 16,
  headerBytesMax: 8 * 1024,
  headersMs: DEADLINE_MS,
  requestMs: DEADLINE_MS,
  singleRequestMs: DEADLINE_MS
}
const HEADERS = { 'Content-Type': 'text/plain; version=0.0.4; charset=utf-8' }

/** `collect` creates the text in chunks, for each request. */
export function serveMetrics(
  world: World,
  address: HostPort,
  collect: () => Promise<Iterable<string>>
): Promise<Listener> {
  async function* chunks(signal: AbortSignal): AsyncGenerator<string> {
    try {
      await world.scheduler.turn('metrics')
      if (signal.aborted) return
      for (const chunk of await collect()) {
        yield chunk
        await world.scheduler.turn('metrics')
      }
    } catch (error) {
      world.logger.log('ERROR', 'kafka.metrics', 'The metrics could not be collected', error)
      throw error
    }
  }
  return world.network.serveHttp({ ...address, ...LIMITS }, async ({ method, url, signal }) => {
    if (url.split('?')[0] !== '/metrics') return { status: 404 }
    return method === 'GET' ? { status: 200, headers: HEADERS, body: chunks(signal) } : { status: 405 }
  })
}
