// Serves the page, and lets it watch and control the groups. Messages do not pass here: the page sends and follows them
// through the broker's HTTP service.
import { readFile } from 'node:fs/promises'
import { createServer, type IncomingMessage, type Server } from 'node:http'
import { join } from 'node:path'
import { type Action, type Group, requiredState } from './groups/group.ts'
import { type Message, messages, partitions } from './messages.ts'

const FILES = new Map([
  ['/', ['index.html', 'text/html']],
  ['/page.css', ['page.css', 'text/css']],
  ['/page.js', ['page.js', 'text/javascript']]
])

export interface Services {
  readonly httpUrl: string
  readonly groups: readonly Group[]
  /** These two are missing until their servers run. */
  find?: (text: string) => Promise<Message[]>
  readArchive?: (key: string) => Promise<Buffer | undefined>
}

type Reply = readonly [status: number, body: string | Buffer, type?: string]

const asJson = (value: unknown): Reply => [200, `${JSON.stringify(value)}\n`, 'application/json']
const NOT_FOUND: Reply = [404, 'Not found.']

export function createApi(services: Services): Server {
  return createServer(async (request, response) => {
    const reply = await route(services, request).catch((error: Error): Reply => [500, error.message])
    const [status, body, type = 'text/plain'] = reply
    const headers = {
      'content-type': `${type}; charset=utf-8`,
      'x-content-type-options': 'nosniff',
      'content-security-policy': `default-src 'self'; connect-src 'self' ${services.httpUrl}`
    }
    response.writeHead(status, headers).end(body)
  })
}

async function route(services: Services, request: IncomingMessage): Promise<Reply> {
  // The example has no login, so pages of other sites must not reach it through the browser.
  const { host = '', origin = `http://${host}` } = request.headers
  if (!/^(localhost|127\.0\.0\.1)(:\d+)?$/.test(host) || origin !== `http://${host}`)
    return [403, 'Open this page on localhost.']
  const { pathname, searchParams } = new URL(request.url ?? '/', origin)
  if (request.method === 'POST') return control(services, pathname)
  if (pathname === '/topic') return asJson({ url: `${services.httpUrl}/api/topics/${messages.name}`, partitions })
  const group = services.groups.find(({ id }) => pathname === `/groups/${id}`)
  if (group !== undefined) return asJson(await group.describe())
  if (pathname === '/search') return asJson((await services.find?.(searchParams.get('q') ?? '')) ?? [])
  if (pathname === '/archive') {
    const lines = await services.readArchive?.(searchParams.get('key') ?? '')
    return lines === undefined ? NOT_FOUND : [200, lines]
  }
  const [name, type] = FILES.get(pathname) ?? []
  return name === undefined ? NOT_FOUND : [200, await readFile(join(import.meta.dirname, 'page', name)), type]
}

async function control({ groups }: Services, path: string): Promise<Reply> {
  const [, name, action] = /^\/groups\/(\w+)\/(start|stop|rewind|break|replay)$/.exec(path) ?? []
  const group = groups.find(({ id }) => id === name)
  if (group === undefined) return NOT_FOUND
  if (!(await group.act(action as Action)))
    return [409, `The group must be ${requiredState(action as Action)} for this.`]
  return [204, '']
}
