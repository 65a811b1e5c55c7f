// A client for Apicurio's native v2 API, for Avro. It is needed because Apicurio's Confluent-compatible API does not
// know global ids.

import { DataError, ServiceError } from '@odradek/connect'
import type { SchemaRegistry } from '@odradek/schema-registry'
import type { World } from '@odradek/world'
import { exchange, type Request } from '../http-client.ts'

export interface ApicurioAccess {
  /** Ends with /apis/registry/v2. */
  readonly url: string
  readonly headers: Readonly<Record<string, string>>
}

interface Text {
  readonly schema: string
}

export type Registered = Parameters<SchemaRegistry['resolve']>[0] & { readonly id: number }

type Identified = Pick<Registered, 'id' | 'ruleSet'>

/** The registry operations that the converters use. */
export interface Registry {
  registerWithRules(
    subject: string,
    schema: Omit<Registered, 'id'>,
    options: { normalize: boolean }
  ): Promise<Identified>
  lookup(
    subject: string,
    schema: Omit<Registered, 'id'>,
    options: { normalize?: boolean; deleted?: boolean }
  ): Promise<Identified & { readonly version?: number }>
  getLatest(subject: string): Promise<Registered>
  getById(id: number | string, options: { subject?: string | undefined }): Promise<Omit<Registered, 'id'>>
}

const NOT_FOUND = 404
const ARTIFACTS = 'groups/default/artifacts'

export class ApicurioRegistry implements Registry {
  readonly #world: World
  readonly #access: ApicurioAccess

  constructor(world: World, access: ApicurioAccess) {
    this.#world = world
    this.#access = access
  }

  /** Apicurio has no rules that clients execute. */
  async registerWithRules(subject: string, { schema }: Text): Promise<Identified> {
    const headers = { 'x-registry-artifactid': subject, 'x-registry-artifacttype': 'AVRO' }
    const path = `${ARTIFACTS}?ifExists=RETURN_OR_UPDATE&canonical=false`
    return { id: await this.#requestId(path, { body: schema, headers }) }
  }

  async lookup(subject: string, { schema }: Text): Promise<{ id: number }> {
    return {
      id: await this.#requestId(`${ARTIFACTS}/${encodeURIComponent(subject)}/meta?canonical=true`, { body: schema })
    }
  }

  async getLatest(subject: string): Promise<Registered> {
    const id = await this.#requestId(`${ARTIFACTS}/${encodeURIComponent(subject)}/meta`, {})
    return { id, ...(await this.getById(id)) }
  }

  /** Dereferences the schema, because Apicurio's serializer registers each nested record as a separate artifact. */
  async getById(id: number | string): Promise<Omit<Registered, 'id'>> {
    const schema = await this.#request(`ids/globalIds/${id}?dereference=true`, {})
    if (schema === undefined) throw new DataError(`The registry has no schema with the id ${id}`)
    return { schemaType: 'AVRO', schema, references: [] }
  }

  async #requestId(path: string, request: Partial<Request>): Promise<number> {
    const id: unknown = JSON.parse((await this.#request(path, request)) ?? '{}').globalId
    if (typeof id !== 'number') throw new ServiceError(`The registry has no such schema in ${path}`)
    return id
  }

  /** Resolves to undefined if the artifact, content or version does not exist. */
  async #request(path: string, { body, headers }: Partial<Request>): Promise<string | undefined> {
    const response = await exchange(this.#world, {
      method: body === undefined ? 'GET' : 'POST',
      url: `${this.#access.url}/${path}`,
      headers: { 'content-type': 'application/json', ...this.#access.headers, ...headers },
      body
    })
    const text = response.body.toString()
    if (response.status < 300) return text
    // A server without this API also returns 404, which is not the record's fault.
    if (response.status === NOT_FOUND && /"(?:Artifact|Content|Version)NotFoundException"/.test(text)) return undefined
    throw new ServiceError(`The registry refuses ${path} (HTTP ${response.status}): ${text.slice(0, 300)}`)
  }
}
