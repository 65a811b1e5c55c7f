// The schema registry of a console. Its client and the libraries of the formats are loaded at their first use.

import type { Credentials } from '@odradek/console'
import type { Clients } from '@odradek/operations'
import type { SchemaRegistryOptions } from '@odradek/schema-registry'

/** Plain data, because a node sends it to the process of its console. */
export interface RegistryAccess extends Pick<SchemaRegistryOptions, 'url' | 'auth' | 'tls'> {
  /** The registry gets the name and the password of each visitor who has logged in. */
  readonly inheritsLogin?: boolean
}

/** A person waits for the page. */
const TIMEOUT_MS = 10_000

export function schemaClients(
  access: RegistryAccess | undefined,
  visitor?: Credentials
): Pick<Clients, 'decoder' | 'findEncoder' | 'schemaRegistry'> {
  if (access === undefined) return {}
  const open = async () => {
    const [{ SchemaRegistry }, { jsonDecoder, jsonEncoder }] = await Promise.all([
      import('@odradek/schema-registry'),
      import('@odradek/schema-registry/json')
    ])
    const { url, tls, inheritsLogin } = access
    const auth = inheritsLogin && visitor !== undefined ? visitor : access.auth
    const registry = new SchemaRegistry({ url, tls, auth, timeoutMs: TIMEOUT_MS, retries: 0 })
    return { registry, jsonEncoder, decode: jsonDecoder(registry, () => performance.now()) }
  }
  let opened: ReturnType<typeof open> | undefined
  const once = () => {
    opened ??= open()
    return opened
  }
  return {
    decoder: async (bytes, subject) => await (await once()).decode(bytes, subject),
    async findEncoder(subject) {
      const { registry, jsonEncoder } = await once()
      const latest = await registry.getLatest(subject).catch((error) => {
        if (error.status !== 404) throw error
        return undefined
      })
      return latest && jsonEncoder(await registry.resolve(latest), { id: latest.id, isKey: subject.endsWith('-key') })
    },
    schemaRegistry: async () => (await once()).registry
  }
}
