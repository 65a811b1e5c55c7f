// Which passwords the brokers would accept, from the keys that they store (RFC 5802).
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import type { State } from './model.ts'

export const PASSWORDS = ['sesame-1', 'sesame-2', 'sesame-3']

/** One round, because thousands would take most of a scenario's time. secured.e2e.ts has real logins. */
const salt = (password: crypto.BinaryLike, bytes: crypto.BinaryLike, hash: string): Buffer =>
  crypto.pbkdf2Sync(password, bytes, 1, hash === 'sha256' ? 32 : 64, hash)

// The client salts in another thread, which would take real time in the middle of a simulation.
crypto.pbkdf2 = (password, bytes, _rounds, _length, hash, done) => done(null, Buffer.from(salt(password, bytes, hash)))
syncBuiltinESMExports()

export function readPasswords({ servers }: SimulatedCluster): State {
  const state: State = {}
  for (const credential of servers.get(1)?.image.scramCredentials.values() ?? []) {
    const bits = credential.mechanism === 1 ? 256 : 512
    const hash = `sha${bits}`
    const matches = (password: string) =>
      crypto
        .createHmac(hash, salt(password, credential.salt, hash))
        .update('Server Key')
        .digest()
        .equals(credential.serverKey)
    state[`password ${credential.user} ${bits}`] = PASSWORDS.find(matches) ?? 'unknown'
  }
  return state
}
