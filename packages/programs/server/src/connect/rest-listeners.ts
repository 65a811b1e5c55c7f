// Opens all listeners of a worker's REST API. If `admin.listeners` is set, /admin is served only on those listeners.
import { isLoopback } from '@odradek/base'
import { isForAdmin, type Settings } from '@odradek/connect'
import type { TlsOptions, World } from '@odradek/world'
import { advertisedListener, interWorkerListener, type Listener, listenerUrl, parseListeners } from './addresses.ts'
import { responseHeaders } from './response-headers.ts'
import { type Authenticator, type RequestHandler, RestBudgets, RestServer } from './rest-server.ts'
import { listenerTlsLoader, storesLoader } from './rest-tls.ts'
import { createPageCheck } from './web-pages.ts'

const NOT_FOUND = { status: 404, body: { error_code: 404, message: 'HTTP 404 Not Found' } }

export interface Rest {
  /** The URLs of the listeners, with the ports that were actually bound. */
  readonly urls: readonly string[]
  /** The bound `host:port` of the advertised listener. */
  readonly boundId: string
  /** The address for other workers, as `host:port` and as a URL. */
  readonly advertisedId: string
  readonly url: string
  forwardingTls(): Promise<TlsOptions>
  /** Until this is called, requests receive a 503 response saying that the worker is starting. */
  serve(handler: RequestHandler): void
  close(): Promise<void>
}

/** On failure, closes all ports and rejects with a ConfigError. */
export async function openRest(world: World, worker: Settings, admits?: Authenticator): Promise<Rest> {
  const opened: { server: RestServer; listener: Listener }[] = []
  const close = async (): Promise<void> => void (await Promise.all(opened.map(({ server }) => server.close())))
  const budgets = new RestBudgets()
  const headers = responseHeaders(worker)
  try {
    for (const listener of parseListeners(worker)) {
      const { protocol, setting } = listener
      const renewTls = listenerTlsLoader(world, worker, setting)
      const tls = protocol === 'https' ? await renewTls() : undefined
      const checkPage = admits === undefined && isLoopback(listener.host) ? createPageCheck(worker) : undefined
      const server = new RestServer({ world, admits, checkPage, budgets, headers, tls, renewTls })
      opened.push({ server, listener: { ...listener, ...(await server.listen(listener, setting)) } })
    }
    const listeners = opened.map(({ listener }) => listener)
    const own = interWorkerListener(worker, listeners)
    const advertised = advertisedListener(worker, own)
    return {
      urls: listeners.map(listenerUrl),
      boundId: `${own.host}:${own.port}`,
      advertisedId: `${advertised.host}:${advertised.port}`,
      url: listenerUrl(advertised),
      forwardingTls: storesLoader(worker, 'listeners'),
      serve(handler) {
        for (const { server, listener } of opened)
          server.serve(async (request) =>
            (isForAdmin(request) ? listener.hasAdmin : listener.setting === 'listeners') ? handler(request) : NOT_FOUND
          )
      },
      close
    }
  } catch (error) {
    await close()
    throw error
  }
}
