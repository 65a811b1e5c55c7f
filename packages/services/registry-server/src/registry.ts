// A registry as a function from HTTP requests to responses. It has no socket, and touches Kafka only when a request
// needs it.
import { HttpError, OriginGuard, Router } from '@odradek/http'
import { authorize, type Call, PlainText } from './call.ts'
import { type CorsOptions, corsHeaders } from './cors.ts'
import { Code, errorText, Refusal, refuse } from './refusal.ts'
import { ALL_RIGHTS, type Rights } from './rights.ts'
import { contextName, routes } from './routes.ts'
import { createSchemaCaches, Schemas, type SchemasOptions } from './schemas.ts'
import { Store, type StoreOptions } from './store.ts'
import { joinSubject } from './subjects.ts'

export interface RegistryOptions extends StoreOptions, Pick<SchemasOptions, 'runElsewhere'> {
  readonly cors?: CorsOptions
  /** True on a loopback address. Public host names are then rejected, to prevent DNS rebinding. */
  readonly isLocal?: boolean
  /** False refuses changes of modes. */
  readonly canChangeMode?: boolean
}

export interface HttpRequest {
  readonly method: string
  readonly url: string
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>
  readonly body?: string
  /** The limit, if the body was larger. */
  readonly exceededBytes?: number
}

export interface HttpResponse {
  readonly status: number
  readonly headers: Record<string, string>
  readonly body: string
}

const CONTENT_TYPE = 'application/vnd.schemaregistry.v1+json'
const BODY_TYPES = /^application\/(json|octet-stream|vnd\.schemaregistry(\.v1)?\+json)\s*(;|,|$)/i
const LOCAL_HOSTS = /^([^.]*|[\d.]+|\[.*\]|.*\.(localhost|internal))$/
/** Unimplemented parameters that would change a result. As in Confluent's registry, other unknown ones are ignored. */
const UNBUILT = /^(force|recursive|aliases|ruleType|findTags|referenceFormat)$/
const router = new Router(
  routes.map(([method, path, permission, parameters, handle]) => ({ method, path, permission, parameters, handle }))
)

export class Registry {
  readonly #origins: OriginGuard
  readonly #options: RegistryOptions
  readonly #store: Store
  readonly #caches = createSchemaCaches()

  constructor(options: RegistryOptions) {
    this.#options = options
    const servesHost = (name: string) => !options.isLocal || LOCAL_HOSTS.test(name)
    this.#origins = new OriginGuard({ origins: options.cors?.origins, servesHost })
    this.#store = new Store(options)
  }

  /** Resolves when the topic is read. */
  load(): Promise<void> {
    return this.#store.catchUp()
  }

  /** Never rejects. */
  async handle(request: HttpRequest, rights: Rights = ALL_RIGHTS): Promise<HttpResponse> {
    const accept = String(request.headers.accept ?? '')
    const type =
      accept.includes('application/json') && !accept.includes(CONTENT_TYPE) ? 'application/json' : CONTENT_TYPE
    const { cors } = this.#options
    const headers = {
      'content-type': type,
      'x-content-type-options': 'nosniff',
      ...(cors && corsHeaders(cors, this.#origins, request.headers))
    }
    if (cors !== undefined && request.method === 'OPTIONS') return { status: 200, headers, body: '' }
    try {
      const result = await this.#route(request, rights)
      if (result === undefined) return { status: 204, headers, body: '' }
      return { status: 200, headers, body: result instanceof PlainText ? result.text : JSON.stringify(result) }
    } catch (error) {
      const refusal =
        error instanceof HttpError
          ? error
          : new Refusal(Code.STORE_ERROR, `Error in the Kafka store: ${errorText(error)}`)
      const { status, message } = refusal
      const errorCode = refusal instanceof Refusal ? refusal.errorCode : status
      return { status, headers, body: JSON.stringify({ error_code: errorCode, message }) }
    }
  }

  close(): Promise<void> {
    return this.#store.close()
  }

  async #route(request: HttpRequest, rights: Rights): Promise<unknown> {
    const { url, headers } = request
    const method = request.method === 'HEAD' ? 'GET' : request.method
    // Browsers send this header with every write, and the registry has no pages of its own.
    if (headers.origin !== undefined && method !== 'GET' && !this.#origins.isListed(headers.origin))
      refuse(Code.FORBIDDEN, 'Web pages may not write to the registry')
    if (this.#origins.classify(request).kind === 'unknown-host')
      refuse(Code.FORBIDDEN, 'This registry is on a loopback address: use the host name localhost')
    const [path, ...search] = url.split('?')
    const query = new URLSearchParams(search.join('?'))
    const all = decodePath(path)
    const hasContext = all[0] === 'contexts' && all.length > 2
    const parts = hasContext ? all.slice(2) : all
    const { route, wildcards } = router.require(method, parts)
    const { permission, parameters, handle } = route
    // Clients often send these parameters with values that disable them, which is allowed.
    for (const [name, value] of query) {
      if (UNBUILT.test(name) && !parameters.split(' ').includes(name) && !/^(false)?$/i.test(value)) {
        refuse(Code.BAD_REQUEST, `The parameter ${name} is not supported here`)
      }
    }
    if (parts[0] === 'mode' && method !== 'GET' && this.#options.canChangeMode === false)
      refuse(Code.OPERATION_NOT_PERMITTED, 'Mode changes are not allowed')
    const call: Call = {
      store: this.#store,
      schemas: new Schemas(this.#options, this.#caches),
      clusterId: () => this.#store.clusterId(),
      rights,
      permission,
      segments: wildcards,
      query,
      userAgent: String(headers['user-agent'] ?? ''),
      body: method === 'POST' || method === 'PUT' ? readBody(request) : undefined,
      parent: hasContext ? joinSubject(contextName(all[1]), '') : ''
    }
    await authorize(call)
    return await handle(call)
  }
}

function decodePath(path: string): string[] {
  try {
    return path.split('/').filter(Boolean).map(decodeURIComponent)
  } catch {
    return refuse(Code.BAD_REQUEST, 'The path has an invalid escape')
  }
}

function readBody({ headers, body = '', exceededBytes }: HttpRequest): unknown {
  if (exceededBytes !== undefined) refuse(Code.BODY_TOO_LARGE, `The body is larger than ${exceededBytes} bytes`)
  if (!BODY_TYPES.test(String(headers['content-type'] ?? CONTENT_TYPE)))
    refuse(Code.UNSUPPORTED_MEDIA_TYPE, `HTTP 415 Unsupported Media Type: send Content-Type: ${CONTENT_TYPE}`)
  try {
    return JSON.parse(body)
  } catch (error) {
    return refuse(Code.BAD_REQUEST, `The body is not JSON: ${errorText(error)}`)
  }
}
