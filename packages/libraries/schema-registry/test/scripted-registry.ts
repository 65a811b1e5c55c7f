// A client whose registry is a function. Pauses end at once.

import { partial } from '@odradek/testkit/partial'
import type { World } from '@odradek/world'
import { SchemaRegistry, type SchemaRegistryOptions } from '../src/index.ts'

/** `respond` gets `METHOD /path`, and returns the body, an error code, or the error of a lost connection. */
export function scripted(respond: (request: string) => unknown, options: Partial<SchemaRegistryOptions> = {}) {
  const seen = { requests: [] as string[], ports: [] as string[], logins: [] as unknown[], pausesMs: [] as number[] }
  const send: typeof fetch = async (address, { method, headers } = {}) => {
    const { port, pathname, search } = new URL(String(address))
    const request = `${method} ${decodeURIComponent(pathname + search)}`
    seen.requests.push(request)
    seen.ports.push(port)
    seen.logins.push(Object(headers).authorization)
    const result = await respond(request)
    if (result instanceof Error) throw result
    const [status, body] =
      typeof result === 'number' ? [Number(String(result).slice(0, 3)), { error_code: result }] : [200, result]
    return partial({ status, body: [Buffer.from(JSON.stringify(body))] })
  }
  const schedule = (ms: number, call: () => void) => {
    seen.pausesMs.push(ms)
    const handle = setImmediate(call)
    return { cancel: () => clearImmediate(handle) }
  }
  const world = partial<World>({ timers: { schedule }, random: { below: () => 2000 } })
  return {
    ...seen,
    registry: new SchemaRegistry({ url: 'http://127.0.0.1:1', retries: 0, fetch: send, world, ...options })
  }
}

export const stored = (id: number, more = {}) => ({ subject: 's', version: id, id, schema: '"int"', ...more })
