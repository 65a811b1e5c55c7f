// Signs requests between workers with a key that only readers of the config topic know (KIP-507).

import { createHmac, timingSafeEqual } from 'node:crypto'
import type { Random } from '@odradek/world'
import type { Signed } from '../herder/herder.ts'
import { RestError } from '../plugins.ts'
import { SIGNATURE, SIGNATURE_ALGORITHM } from '../rest/forward.ts'
import type { Settings } from '../settings.ts'
import { ConfigError, list, wholeNumber } from '../settings.ts'
import { workerNumber } from '../worker-settings.ts'
import type { SessionKey } from './config-state.ts'

/** Maps Java's algorithm names to Node's hash names and the default key length. */
const algorithms: ReadonlyMap<string, { readonly hash: string; readonly keyBytes: number }> = new Map([
  ['HmacSHA256', { hash: 'sha256', keyBytes: 32 }],
  ['HmacSHA384', { hash: 'sha384', keyBytes: 48 }],
  ['HmacSHA512', { hash: 'sha512', keyBytes: 64 }],
  ['HmacSHA224', { hash: 'sha224', keyBytes: 28 }],
  ['HmacSHA1', { hash: 'sha1', keyBytes: 64 }]
])
const DEFAULT = 'HmacSHA256'
/** The smallest key that Java generates. */
const KEY_BITS_MIN = 40

export class SessionKeys {
  readonly #random: Random
  readonly #keyAlgorithm: string
  readonly #keyBytes: number
  readonly #signatureAlgorithm: string
  readonly #accepted: readonly string[]
  /** How long a key is used; 0 means forever. */
  readonly #keyMs: number

  constructor(random: Random, worker: Settings) {
    const known = (setting: string, name: string): { readonly hash: string; readonly keyBytes: number } => {
      const found = algorithms.get(name)
      if (found !== undefined) return found
      const names = [...algorithms.keys()].join(', ')
      throw ConfigError.forSetting({ setting, value: name, problem: `the supported algorithms are: ${names}` })
    }
    this.#random = random
    this.#keyAlgorithm = worker['inter.worker.key.generation.algorithm']?.trim() ?? DEFAULT
    const { keyBytes } = known('inter.worker.key.generation.algorithm', this.#keyAlgorithm)
    const bits = wholeNumber(worker, 'inter.worker.key.size', { byDefault: keyBytes * 8, min: KEY_BITS_MIN })
    this.#keyBytes = Math.ceil(bits / 8)
    this.#signatureAlgorithm = worker['inter.worker.signature.algorithm']?.trim() ?? DEFAULT
    known('inter.worker.signature.algorithm', this.#signatureAlgorithm)
    this.#accepted = list(worker['inter.worker.verification.algorithms'] ?? DEFAULT)
    for (const name of this.#accepted) known('inter.worker.verification.algorithms', name)
    if (!this.#accepted.includes(this.#signatureAlgorithm))
      throw ConfigError.forSetting({
        setting: 'inter.worker.signature.algorithm',
        value: this.#signatureAlgorithm,
        problem: 'Signature algorithm must be present in inter.worker.verification.algorithms list'
      })
    this.#keyMs = workerNumber(worker, 'inter.worker.key.ttl.ms')
  }

  make(nowMs: number): SessionKey {
    return { key: this.#random.bytes(this.#keyBytes), algorithm: this.#keyAlgorithm, createdMs: nowMs }
  }

  /** Returns the time at which the leader must generate a new key. */
  keyExpiry(key: SessionKey | undefined): number {
    if (key === undefined || key.algorithm !== this.#keyAlgorithm || key.key.length !== this.#keyBytes) return 0
    return this.#keyMs === 0 ? Infinity : key.createdMs + this.#keyMs
  }

  sign({ key }: SessionKey, body: string): Record<string, string> {
    return {
      [SIGNATURE]: sign(this.#signatureAlgorithm, key, body).toString('base64'),
      [SIGNATURE_ALGORITHM]: this.#signatureAlgorithm
    }
  }

  /** Throws a RestError for a request that does not come from a worker of the cluster. */
  verify(key: SessionKey | undefined, { body, signature, algorithm }: Signed): void {
    if (signature === undefined || algorithm === undefined)
      throw new RestError(400, 'Internal request missing required signature')
    if (!this.#accepted.includes(algorithm))
      throw new RestError(
        400,
        `This worker does not support the '${algorithm}' key signing algorithm used by other workers. It is configured to use: ${this.#accepted.join(', ')}`
      )
    if (key === undefined) throw new RestError(503, 'This worker is still starting up and has no session key yet')
    const expected = sign(algorithm, key.key, body)
    const given = Buffer.from(signature, 'base64')
    if (given.length !== expected.length || !timingSafeEqual(given, expected))
      throw new RestError(403, 'Internal request contained invalid signature.')
  }
}

function sign(algorithm: string, key: Buffer, body: string): Buffer {
  return createHmac(algorithms.get(algorithm)?.hash ?? 'sha256', key)
    .update(body)
    .digest()
}
