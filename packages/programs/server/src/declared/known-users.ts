// Remembers the declared users that have existed, so that startup can tell a deleted user from a new one. Names are never
// removed, because an outdated declaration may return.
//
// A cluster-wide setting has the names, so that a node with a new data directory knows them. They are hashed, because
// a setting's length is limited. Each node also has a file with one percent-encoded name per line, which is all that
// release 0.12 reads and writes. A user is known if either has it, and each startup completes both.
import { hash } from 'node:crypto'
import { errorText } from '@odradek/base'
import type { Admin } from '@odradek/client'
import type { BrokerConfig } from '@odradek/config'
import type { DeclaredUser } from '@odradek/operations/apply'
import { recordStatus } from '@odradek/operations/last-backup'
import { CommandSetting } from '@odradek/protocol'
import { KNOWN_USERS_FILE } from '@odradek/storage'
import type { Logger } from '@odradek/world'
import { nodeDisk } from '@odradek/world/node'
import { APPLY_LOGGER } from './topic-creator.ts'

const { KNOWN_USERS } = CommandSetting
/** 60 bits of base64url. */
const HASH_CHARS = 10
const TIMEOUT = { timeoutMs: 30_000 }

export class KnownUsers {
  readonly #admin: Admin
  readonly #path: string
  readonly #hasAcls: boolean
  #lines = new Set<string>()
  #hashes = new Set<string>()

  /** Rejects if the cluster does not respond, because any user might then be a deleted one. */
  static async read(config: BrokerConfig, admin: Admin): Promise<KnownUsers> {
    const users = new KnownUsers(config, admin)
    if (await nodeDisk.exists(users.#path))
      users.#lines = new Set(String(await nodeDisk.readFile(users.#path)).match(/\S+/g))

    const [{ entries }] = (await admin.describeConfigs([{ type: 'BROKER', name: '' }], TIMEOUT)).values()
    users.#hashes = new Set(entries.get(CommandSetting.KNOWN_USERS)?.value?.match(/[^\s,]+/g))
    return users
  }

  private constructor(config: BrokerConfig, admin: Admin) {
    this.#admin = admin
    this.#path = `${config.metadataLogDir}/${KNOWN_USERS_FILE}`
    this.#hasAcls = Boolean(config.get('authorizer.class.name'))
  }

  has({ name }: DeclaredUser): boolean {
    return this.#lines.has(toLine(name)) || this.#hashes.has(toHash(toLine(name)))
  }

  /** Call it after the new users were applied. A user without a password, a quota or an ACL does not exist even then. */
  async add(users: readonly DeclaredUser[], logger: Logger): Promise<void> {
    const existing = users.filter((user) => {
      const hasState = user.authentication === 'scram-sha-512' || Object.keys(user.quotas).length > 0
      return this.has(user) || (!user.isDeleted && (hasState || (this.#hasAcls && user.acls.length > 0)))
    })
    // A node with a full disk must still run, so that retention can free space.
    const warn = (place: string) => (error: unknown) =>
      logger.log('WARN', APPLY_LOGGER, `${place} cannot be saved: ${errorText(error)}`)

    const lines = this.#lines.union(new Set(existing.map(({ name }) => toLine(name))))
    if (lines.size > this.#lines.size)
      await nodeDisk.writeFileAtomic(this.#path, Buffer.from(`${[...lines].join('\n')}\n`)).catch(warn(this.#path))
    this.#lines = lines

    // While a broker of an earlier release runs, this writes nothing. The last node of the upgrade writes the setting.
    const value = [...new Set(lines.values().map(toHash)).difference(this.#hashes)].join()
    if (value !== '')
      await recordStatus(this.#admin, { name: KNOWN_USERS, op: 'APPEND', value }, TIMEOUT).catch(warn(KNOWN_USERS))
  }
}

const toLine = (name: string): string => encodeURIComponent(name.toWellFormed())
const toHash = (line: string): string => hash('sha256', line, 'base64url').slice(0, HASH_CHARS)
