// Remembers the declared users that have existed, so that startup can tell a deleted user from a new one. The cluster
// keeps no trace of a deletion, so each node has a file with one percent-encoded name per line. Names are never removed,
// because an outdated declaration may return.
import { errorText } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import type { DeclaredUser } from '@odradek/operations/apply'
import { KNOWN_USERS_FILE } from '@odradek/storage'
import type { Logger } from '@odradek/world'
import { nodeDisk } from '@odradek/world/node'
import { APPLY_LOGGER } from './topic-creator.ts'

export class KnownUsers {
  readonly #path: string
  readonly #hasAcls: boolean
  readonly #lines: Set<string>

  static async read(config: BrokerConfig): Promise<KnownUsers> {
    const path = `${config.metadataLogDir}/${KNOWN_USERS_FILE}`
    const text = (await nodeDisk.exists(path)) ? String(await nodeDisk.readFile(path)) : ''
    return new KnownUsers(path, new Set(text.match(/\S+/g)), Boolean(config.get('authorizer.class.name')))
  }

  private constructor(path: string, lines: Set<string>, hasAcls: boolean) {
    this.#path = path
    this.#lines = lines
    this.#hasAcls = hasAcls
  }

  has({ name }: DeclaredUser): boolean {
    return this.#lines.has(toLine(name))
  }

  /** Call it after the users were applied. A user without a password, a quota or an ACL does not exist even then. */
  async add(users: readonly DeclaredUser[], logger: Logger): Promise<void> {
    const existing = users.filter(({ isDeleted, authentication, quotas, acls }) => {
      const hasState = authentication === 'scram-sha-512' || Object.keys(quotas).length > 0
      return !isDeleted && (hasState || (this.#hasAcls && acls.length > 0))
    })
    if (existing.length === 0) return

    for (const { name } of existing) this.#lines.add(toLine(name))
    await nodeDisk.writeFileAtomic(this.#path, Buffer.from(`${[...this.#lines].join('\n')}\n`)).catch((error) => {
      // A node with a full disk must still run, so that retention can free space.
      logger.log('WARN', APPLY_LOGGER, `${this.#path} cannot be saved: ${errorText(error)}`)
    })
  }
}

const toLine = (name: string): string => encodeURIComponent(name.toWellFormed())
