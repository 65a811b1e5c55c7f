// The broker's side of PLAIN (RFC 4616), which knows the passwords: `user_alice="secret"` of its JAAS configuration.
// During a rotation, `alternate_password_alice="other"` gives that user a second password.
import { createHash, timingSafeEqual } from 'node:crypto'
import { authenticationFailed } from './mechanism.ts'
import type { SaslProof, SaslServer } from './server.ts'

const NO_OUTPUT = Buffer.alloc(0)
const USER_OPTION = 'user_'
const ALTERNATE_OPTION = 'alternate_password_'
const MESSAGE_BYTES_MAX = 64 * 1024

/** The password of each user, or the password and its alternate. */
export type PlainUsers = ReadonlyMap<string, string | readonly [string, string]>

/**
 * Kafka's protocol cannot list PLAIN users. An Odradek node describes this prefix and a name as a SCRAM user without
 * credentials if the name has a PLAIN password. Any other broker reports an unknown user.
 */
export const PLAIN_USER_QUERY = 'odradek.plain\0'

/** Reads the users from the options of a login module. */
export function plainUsers(options: Readonly<Record<string, string>>): PlainUsers {
  const users = new Map<string, string | [string, string]>()
  for (const [key, password] of Object.entries(options)) {
    if (!key.startsWith(USER_OPTION)) continue
    const user = key.slice(USER_OPTION.length)
    const alternate = options[ALTERNATE_OPTION + user]
    users.set(user, alternate === undefined ? password : [password, alternate])
  }
  return users
}

export function plainServer(users: PlainUsers): SaslServer {
  let proof: SaslProof | undefined
  return {
    get proof() {
      return proof
    },
    step(response) {
      if (response.length > MESSAGE_BYTES_MAX)
        throw authenticationFailed('Authentication failed: Invalid username or password')
      const parts = response.toString('utf8').split('\0')
      if (parts.length !== 3)
        throw authenticationFailed(`Invalid SASL/PLAIN response: expected 3 tokens, got ${parts.length}`)
      const [authorizationId, user, password] = parts
      if (user === '') throw authenticationFailed('Authentication failed: username not specified')
      if (password === '') throw authenticationFailed('Authentication failed: password not specified')
      const [primary = '', alternate = ''] = [users.get(user)].flat()
      // The comparison takes the same time for unknown users and for wrong passwords.
      const given = digest(password)
      const matches = [primary, alternate].map((expected) => timingSafeEqual(given, digest(expected)))
      if (!matches.includes(true)) throw authenticationFailed('Authentication failed: Invalid username or password')
      if (authorizationId !== '' && authorizationId !== user)
        throw authenticationFailed(
          'Authentication failed: Client requested an authorization id that is different from username'
        )
      proof = { user }
      return NO_OUTPUT
    }
  }
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text, 'utf8').digest()
}
