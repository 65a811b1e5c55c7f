// The door of a secured node's registry: a request is parsed only after its password is accepted by the cluster, and it gets the rights
// that the cluster's ACLs give to its user at its address.
import type { Admin, Kafka } from '@odradek/client'
import { AclOperation, AclPermissionType, PatternType, ResourceType } from '@odradek/protocol'
import type { Registry, Rights } from '@odradek/registry-server'
import { ANONYMOUS, CLUSTER_NAME, Identity, StandardAuthorizer } from '@odradek/security'
import { Logins } from '../services/logins.ts'
import type { NodeClient } from './node-client.ts'

export interface GuardOptions {
  /** The listener that checks passwords. Without it every user is ANONYMOUS. */
  readonly login?: NodeClient | undefined
  /** Without it every user may do everything. */
  readonly authorizer?: { readonly superUsers: readonly string[]; readonly allowsWithoutAcl: boolean } | undefined
}

type Request = Parameters<Registry['handle']>[0] & {
  readonly address?: string | undefined
  readonly signal?: AbortSignal
}
type Response = Awaited<ReturnType<Registry['handle']>>

/** A permission that was removed lasts this long. A refusal always rests on current ACLs. */
const ACLS_MS = 1000
const USERS_MAX = 10_000
const CREDENTIALS_LENGTH_MAX = 4096
const CALL = { timeoutMs: 10_000 }

export class Guard {
  readonly #options: GuardOptions
  readonly #registry: Pick<Registry, 'handle'>
  readonly #admin: Admin
  readonly #logins: Logins<object> | undefined
  #acls: { readonly authorizer: StandardAuthorizer; readonly atMs: number } | undefined
  #reading: Promise<unknown> = Promise.resolve()
  #nextRead: Promise<StandardAuthorizer> | undefined

  constructor(registry: Pick<Registry, 'handle'> & { readonly kafka: Kafka }, options: GuardOptions) {
    this.#options = options
    this.#registry = registry
    this.#admin = registry.kafka.admin()
    this.#logins = options.login && new Logins({ ...options.login, clientsOf: () => ({}), visitsMax: USERS_MAX })
  }

  /** Never rejects. */
  async handle(request: Request): Promise<Response> {
    try {
      const identity = await this.#authenticate(request)
      if (identity === undefined)
        return failure(401, 40101, 'Log in with the name and password of a user of the cluster')
      if (this.#options.authorizer === undefined) return await this.#registry.handle(request)
      if (this.#acls !== undefined && performance.now() - this.#acls.atMs < ACLS_MS) {
        const response = await this.#registry.handle(request, rights(this.#acls.authorizer, identity))
        if (response.status !== 403) return response
      }
      return await this.#registry.handle(request, rights(await this.#readAcls(), identity))
    } catch (error) {
      return failure(503, 50301, `The user or the ACLs cannot be checked: ${(error as Error).message}`)
    }
  }

  async close(): Promise<void> {
    await this.#logins?.[Symbol.asyncDispose]()
  }

  async #authenticate({ headers, address, signal }: Request): Promise<Identity | undefined> {
    if (address === undefined) return undefined
    if (this.#logins === undefined) return new Identity({ principal: ANONYMOUS, host: address, proof: 'none' })
    const [, encoded = ''] = /^Basic +(\S+)$/i.exec(String(headers.authorization ?? '')) ?? []
    const [, username, password] = /^([^:\0]+):([^\0]+)$/.exec(Buffer.from(encoded, 'base64').toString()) ?? []
    if (username === undefined || encoded.length > CREDENTIALS_LENGTH_MAX) return undefined
    if ((await this.#logins.clientsFor({ username, password }, { address, signal })) === undefined) return undefined
    return new Identity({ principal: { type: 'User', name: username }, host: address, proof: 'PLAIN' })
  }

  /** Callers share a request that has not begun yet, so each sees all changes before its call. */
  #readAcls(): Promise<StandardAuthorizer> {
    this.#nextRead ??= this.#reading.then(async () => {
      this.#nextRead = undefined
      const atMs = performance.now()
      const { superUsers = [], allowsWithoutAcl = false } = this.#options.authorizer ?? {}
      const authorizer = new StandardAuthorizer({ superUsers: new Set(superUsers), allowsWithoutAcl })
      const lists = await Promise.all(
        (['TOPIC', 'CLUSTER'] as const).map((resourceType) => this.#admin.describeAcls({ resourceType }, CALL))
      )
      for (const [index, acl] of lists.flat().entries())
        authorizer.setAcl(String(index), {
          resourceType: ResourceType[acl.resourceType],
          resourceName: acl.resourceName,
          patternType: PatternType[acl.patternType],
          principal: acl.principal,
          host: acl.host,
          operation: AclOperation[acl.operation],
          permissionType: AclPermissionType[acl.permission]
        })
      this.#acls = { authorizer, atMs }
      return authorizer
    })
    this.#reading = this.#nextRead.catch(() => {})
    return this.#nextRead
  }
}

const rights =
  (authorizer: StandardAuthorizer, identity: Identity): Rights =>
  (operation, topic) => {
    const type = topic === undefined ? ResourceType.CLUSTER : ResourceType.TOPIC
    return authorizer.decide(identity, AclOperation[operation], type, topic ?? CLUSTER_NAME).isAllowed
  }

function failure(status: number, errorCode: number, message: string): Response {
  const challenge = status === 401 && { 'www-authenticate': 'Basic realm="Kafka", charset="UTF-8"' }
  return {
    status,
    headers: { 'content-type': 'application/vnd.schemaregistry.v1+json', ...challenge },
    body: JSON.stringify({ error_code: errorCode, message })
  }
}
