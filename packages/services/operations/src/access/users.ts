// Creates and removes users with SCRAM passwords. A change either ends the old password, or is refused.
import type { Admin, ScramCredentialInfo, ScramMechanismName } from '@odradek/client'
import { PLAIN_USER_QUERY } from '@odradek/security'
import type { Clients } from '../cluster/clients.ts'
import { firstCause } from '../cluster/groups.ts'
import { untilPropagated } from '../cluster/propagation.ts'
import { Refusal } from '../refusal.ts'
import { keepClosed } from './keep-closed.ts'

const MECHANISMS: readonly ScramMechanismName[] = ['SCRAM-SHA-256', 'SCRAM-SHA-512']

/** Omits unknown users. */
async function describeUsers(admin: Admin, users: readonly string[]) {
  const { values, errors } = await admin.describeUserScramCredentials(users).outcomes()
  for (const error of errors.values()) {
    if (firstCause(error).code !== 'RESOURCE_NOT_FOUND') throw error
  }
  return values
}

const listCredentials = async (admin: Admin, user: string): Promise<readonly ScramCredentialInfo[]> =>
  (await describeUsers(admin, [user])).get(user) ?? []

/** Returns those of `users` that have a PLAIN password on the broker that responds. Apache Kafka reports none. */
export async function findPlainUsers(admin: Admin, users: readonly string[]): Promise<Set<string>> {
  if (users.length === 0) return new Set()
  const found = await describeUsers(
    admin,
    users.map((user) => PLAIN_USER_QUERY + user)
  )
  return new Set(users.filter((user) => found.has(PLAIN_USER_QUERY + user)))
}

export const describePlainUser = (user: string): string =>
  `${user} has a PLAIN password in the brokers' sasl.jaas.config, which would stay valid. Change or remove it there. ` +
  'For the admin of --secure, run odradek certs rotate with --only password, as docs/operate/secure/rotation.md shows'

async function refusePlainUser(admin: Admin, user: string): Promise<void> {
  if ((await findPlainUsers(admin, [user])).has(user)) throw new Refusal('CONFLICT', describePlainUser(user))
}

/** The ACLs of `User:*` belong to everyone, even if a user has that name. */
async function listOwnAcls(admin: Admin, user: string) {
  if (user === '*') return []
  return await admin.describeAcls({ principal: `User:${user}` }).catch((error) => {
    if (firstCause(error).code === 'SECURITY_DISABLED') return []
    throw error
  })
}

/** Describes what a new user with this name would take over. Undefined if the name is unused. */
export async function describeExistingUser({ admin }: Clients, user: string): Promise<string | undefined> {
  if (user === '') return undefined
  await refusePlainUser(admin, user)
  if ((await listCredentials(admin, user)).length > 0) return `${user} already has a password, which would be replaced`
  const hasPermissions = (await listOwnAcls(admin, user)).some(({ permission }) => permission === 'ALLOW')
  return hasPermissions ? `User:${user} already has ACLs, whose permissions the new user would get` : undefined
}

function validateNewName(user: string): void {
  if (user.startsWith('User:'))
    throw new Refusal('USAGE', `The principal would be User:${user}: leave User: out of the name`)
  if (user.includes(':'))
    throw new Refusal('USAGE', 'A name with a colon cannot log in to the console or other HTTP services')
  if (user === '*') throw new Refusal('USAGE', 'The name * stands for all users in ACLs')
}

/** Sets SCRAM-SHA-512, and SCRAM-SHA-256 if the user already has it or `addsSha256` is true. */
export async function setPassword(clients: Clients, user: string, password: string, addsSha256 = false): Promise<void> {
  const { admin } = clients
  if (user === '') throw new Refusal('USAGE', 'The user has no name')
  if (password === '') throw new Refusal('USAGE', 'The password is empty')
  await refusePlainUser(admin, user)
  const present = await listCredentials(admin, user)
  if (present.length === 0) validateNewName(user)

  const find = (mechanism: ScramMechanismName) => present.find((credential) => credential.mechanism === mechanism)
  const mechanisms = MECHANISMS.filter((name) => name === 'SCRAM-SHA-512' || addsSha256 || find(name) !== undefined)
  for (const mechanism of mechanisms) {
    const upsert = { password, iterations: find(mechanism)?.iterations }
    await admin.alterUserScramCredentials([{ user, mechanism, upsert }])
  }
  await untilPropagated(clients, async () => (await listCredentials(admin, user)).length >= mechanisms.length)
}

/**
 * Removes the user's passwords and ALLOW entries. DENY entries stay, because they may still limit a certificate with
 * this name, or a connection that Apache Kafka keeps open.
 */
export async function removeUser(clients: Clients, user: string): Promise<void> {
  const { admin } = clients
  const found = (await admin.describeUserScramCredentials([user])).get(user) ?? []
  if (user === clients.user) throw new Refusal('CONFLICT', `You are logged in as ${user}: remove it as another user`)
  await refusePlainUser(admin, user)

  // The ACLs go first, so that after a failure the user is still listed and can be removed again.
  const allowed = (await listOwnAcls(admin, user)).filter(({ permission }) => permission === 'ALLOW')
  await keepClosed(admin, allowed)
  for (const [, { failed }] of allowed.length === 0 ? [] : await admin.deleteAcls(allowed)) {
    for (const error of failed.values()) throw error
  }
  for (const { mechanism } of found) {
    if (mechanism !== 'UNKNOWN') await admin.alterUserScramCredentials([{ user, mechanism }])
  }
  await untilPropagated(clients, async () => (await listCredentials(admin, user)).length === 0)
}
