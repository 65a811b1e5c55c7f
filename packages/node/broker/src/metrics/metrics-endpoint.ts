// GET /metrics, /ready and /live. It only serves scrapers and probes, with few connections, short requests and short timeouts.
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

interface Pages {
  /** Creates the text in chunks, for each request. */
  collect(): Promise<Iterable<string>>
  checkReady(): Promise<{ readonly isReady: boolean; readonly text: string }>
}

export function serveMetrics(world: World, address: HostPort, { collect, checkReady }: Pages): Promise<Listener> {
  async function* chunks(signal: AbortSignal): AsyncGenerator<string> {
    try {
      await world.scheduler.turn('metrics')
      if (signal.aborted) return
      world.stalls?.begin('/metrics')
      for (const chunk of await collect()) {
        if (chunk !== '') yield chunk
        await world.scheduler.turn('metrics')
        if (signal.aborted) return
        world.stalls?.begin('/metrics')
      }
    } catch (error) {
      world.logger.log('ERROR', 'kafka.metrics', 'The metrics could not be collected', error)
      throw error
    }
  }
  return world.network.serveHttp({ ...address, ...LIMITS }, async ({ method, url, signal }) => {
    const [path] = url.split('?')
    if (!['/metrics', '/ready', '/live'].includes(path)) return { status: 404 }
    if (method !== 'GET') return { status: 405 }
    if (path === '/metrics') return { status: 200, headers: HEADERS, body: chunks(signal) }
    if (path === '/live') return { status: 200 }

    const { isReady, text } = await checkReady()
    return { status: isReady ? 200 : 503, headers: { 'Content-Type': 'text/plain' }, body: `${text}\n` }
  })
}
