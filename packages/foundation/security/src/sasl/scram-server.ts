// The broker side of SCRAM (RFC 5802, RFC 7677), without channel binding. Its stored keys can verify a proof but cannot
// create one. For an unknown user it sends a stable decoy salt, and rejects the client at the same step as for an
// incorrect password.
import { createHash, createHmac, timingSafeEqual } from 'node:crypto'
import { authenticationFailed } from './mechanism.ts'
import type { ScramMechanismName } from './scram.ts'
import type { SaslProof, SaslServer } from './server.ts'

export interface ScramKeys {
  readonly salt: Buffer
  readonly storedKey: Buffer
  readonly serverKey: Buffer
  readonly iterations: number
}

export interface ScramUser {
  readonly keys: ScramKeys
  readonly proof: SaslProof
}

export interface ScramServerOptions {
  readonly mechanism: ScramMechanismName
  /** `isToken`: the name is the id of a delegation token. */
  readonly find: (name: string, isToken: boolean) => ScramUser | undefined
  readonly nonce: () => string
  /** Random, the same for all exchanges of a node. */
  readonly decoySecret: Buffer
}

const MIN_ITERATIONS = 4096
const MAX_MESSAGE_BYTES = 8192
const hashes = {
  'SCRAM-SHA-256': { hash: 'sha256', bytes: 32 },
  'SCRAM-SHA-512': { hash: 'sha512', bytes: 64 }
} as const

const NAME = '(?:[^\\0=,]|=2C|=3D)+'
const FIRST = new RegExp(`^(n,(?:a=(${NAME}))?,)(n=(${NAME}),r=([!-+\\--~]+)((?:,[A-Za-z]+=[^,\\0]+)*))$`)
const FINAL = /^(c=([A-Za-z0-9+/]+={0,2}),r=([!-+\--~]+)(?:,[A-Za-oq-z]=[^,\0]+)*),p=([A-Za-z0-9+/]+={0,2})$/

interface Started {
  readonly header: string
  readonly signed: string
  readonly clientNonce: string
  readonly nonce: string
  readonly user: ScramUser
}

export class ScramServer implements SaslServer {
  readonly #options: ScramServerOptions
  #started: Started | undefined
  #isOver = false
  proof: SaslProof | undefined

  constructor(options: ScramServerOptions) {
    this.#options = options
  }

  get claim(): SaslProof | undefined {
    return this.#started?.user.proof
  }

  step(response: Buffer): Buffer {
    const started = this.#started
    if (this.#isOver || response.length > MAX_MESSAGE_BYTES) throw this.#refused()
    if (started !== undefined) this.#isOver = true
    const message = response.toString('utf8')
    return Buffer.from(started === undefined ? this.#begin(message) : this.#finish(message, started), 'utf8')
  }

  #begin(message: string): string {
    const parts = FIRST.exec(message)
    if (parts === null) throw this.#refused()
    // `n,a=…,` and the signed part with names, nonce and extensions
    const [, header, authorizationId, bare, name, clientNonce, extensions] = parts
    const userName = unescaped(name)
    if (authorizationId !== undefined && unescaped(authorizationId) !== userName) throw this.#refused()
    const isToken = extensions.split(',').includes('tokenauth=true')
    const found = this.#options.find(userName, isToken)
    const user = found !== undefined && found.keys.iterations >= MIN_ITERATIONS ? found : this.#decoy(userName)
    const nonce = clientNonce + this.#options.nonce()
    const { salt, iterations } = user.keys
    const first = `r=${nonce},s=${salt.toString('base64')},i=${iterations}`
    this.#started = { header, signed: `${bare},${first}`, clientNonce, nonce, user }
    return first
  }

  #finish(message: string, { header, signed, clientNonce, nonce, user }: Started): string {
    const [, withoutProof, binding, finalNonce, proof64] = FINAL.exec(message) ?? []
    if (finalNonce === clientNonce + nonce)
      throw this.#refused(': the client repeats its nonce, as librdkafka does before version 2.6.1')
    // Compare the whole nonce: with only a prefix match, an eavesdropper could replay an exchange (CVE-2024-56128).
    if (
      withoutProof === undefined ||
      finalNonce !== nonce ||
      binding !== Buffer.from(header, 'utf8').toString('base64')
    )
      throw this.#refused()
    const { hash, bytes } = hashes[this.#options.mechanism]
    const { storedKey, serverKey } = user.keys
    const text = `${signed},${withoutProof}`
    const signature = createHmac(hash, storedKey).update(text).digest()
    const proof = Buffer.from(proof64, 'base64')
    if (proof.length !== bytes) throw this.#refused()
    const clientKey = Buffer.from(proof.map((byte, index) => byte ^ signature[index]))
    const shown = createHash(hash).update(clientKey).digest()
    if (shown.length !== storedKey.length || !timingSafeEqual(shown, storedKey)) throw this.#refused()
    this.proof = user.proof
    return `v=${createHmac(hash, serverKey).update(text).digest('base64')}`
  }

  /** Keys that no password matches. */
  #decoy(name: string): ScramUser {
    const { decoySecret, mechanism } = this.#options
    const { hash } = hashes[mechanism]
    const of = (what: string): Buffer => createHmac(hash, decoySecret).update(`${what}:${name}`).digest()
    const salt = Buffer.from(BigInt(`0x${of('salt').toString('hex').slice(0, 32)}`).toString(36))
    return {
      keys: { salt, storedKey: of('stored'), serverKey: of('server'), iterations: MIN_ITERATIONS },
      proof: { user: name }
    }
  }

  #refused(reason = ''): Error {
    const { mechanism } = this.#options
    return authenticationFailed(
      `Authentication failed during authentication due to invalid credentials with SASL mechanism ${mechanism}${reason}`
    )
  }
}

function unescaped(name: string): string {
  return name.replaceAll('=2C', ',').replaceAll('=3D', '=')
}
