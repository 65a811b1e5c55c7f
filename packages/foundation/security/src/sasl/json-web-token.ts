// Tokens of OAUTHBEARER (RFC 7519, RFC 7515). A token is valid when it is signed by a key that the broker knows, has an
// accepted issuer and audience, and has not expired. An algorithm is accepted only with a key of its type; `none` and
// shared secrets are refused. Only a listener that is configured for unsecured tokens uses `checkUnsecuredToken`.

import { constants, createPublicKey, type KeyObject, type VerifyKeyObjectInput, verify } from 'node:crypto'
import type { ReasonOptions } from '@odradek/base'
import { authenticationFailed } from './mechanism.ts'

export interface VerificationKey {
  /** `kid`, which keys of different types may share. */
  readonly id?: string | undefined
  /** The only algorithm of the key. */
  readonly algorithm?: string | undefined
  readonly key: KeyObject
}

export interface TokenRules {
  readonly keys: readonly VerificationKey[]
  /** If empty, only tokens without an audience are accepted, because other tokens were issued for another service. */
  readonly audiences: readonly string[]
  /** With this, empty `audiences` accept every token. */
  readonly allowsUnverifiedAudience?: boolean
  readonly issuer: string | null
  readonly clockSkewMs: number
  readonly subjectClaim: string
  readonly scopeClaim: string
}

export interface CheckedToken {
  readonly subject: string
  readonly expiresAtMs: number
}

const TOKEN_CHARS_MAX = 64 * 1024
/** A token without `kid` is tried with this many keys. */
const TRIED_KEYS_MAX = 16
/** RFC 7518, section 3.3. */
const RSA_BITS_MIN = 2048
const curves: Readonly<Record<string, string>> = { '256': 'prime256v1', '384': 'secp384r1', '512': 'secp521r1' }
const hashes: Readonly<Record<string, string>> = { '256': 'sha256', '384': 'sha384', '512': 'sha512' }

/** Throws SASL_AUTHENTICATION_FAILED; the token is not in the message. */
export function checkToken(token: string, rules: TokenRules, nowMs: number): CheckedToken {
  const parts = token.split('.')
  if (token.length > TOKEN_CHARS_MAX || parts.length !== 3) throw refused('it does not have three parts')
  const header = decodeJsonPart(parts[0])
  const { alg, kid, crit } = header
  const keys = rules.keys.filter(({ id }) => kid === undefined || id === kid)
  if (keys.length === 0) throw refused('its key is unknown')
  if (crit !== undefined || typeof alg !== 'string') throw refused('its header is not supported')
  const fitting = keys.filter(({ algorithm = alg }) => algorithm === alg).slice(0, TRIED_KEYS_MAX)
  if (!fitting.some(({ key }) => isSigned(alg, key, `${parts[0]}.${parts[1]}`, parts[2])))
    throw refused('its signature is wrong', { reason: 'TOKEN_SIGNATURE_INVALID', details: {} })
  return checkClaims(decodeJsonPart(parts[1]), rules, nowMs)
}

/**
 * Checks a token without a signature, for tests. `options` are those of the login module. Throws
 * SASL_AUTHENTICATION_FAILED; the token is not in the message.
 */
export function checkUnsecuredToken(
  token: string,
  options: Readonly<Record<string, string>>,
  nowMs: number
): CheckedToken {
  const parts = token.split('.')
  if (token.length > TOKEN_CHARS_MAX || parts.length !== 3) throw refused('it does not have three parts')
  if (decodeJsonPart(parts[0]).alg !== 'none' || parts[2] !== '')
    throw refused('it is signed, and sasl.oauthbearer.jwks.endpoint.url is not set')
  const claims = decodeJsonPart(parts[1])
  const option = (name: string): string => options[`unsecuredValidator${name}`]?.trim() ?? ''
  const skewMs = Number(option('AllowableClockSkewMs')) || 0
  const { exp, iat = 0 } = claims
  if (typeof exp !== 'number' || exp * 1000 <= nowMs - skewMs)
    throw refused('it has expired, or has no expiration time')
  if (typeof iat !== 'number' || iat * 1000 > nowMs + skewMs || iat >= exp) throw refused('it is not valid yet')
  const scopes = [claims[option('ScopeClaimName') || 'scope']].flat()
  const missing = option('RequiredScope')
    .split(' ')
    .find((scope) => scope !== '' && !scopes.includes(scope))
  if (missing !== undefined) throw refused(`it lacks the scope ${missing}`)
  return { subject: readSubject(claims, option('PrincipalClaimName') || 'sub'), expiresAtMs: exp * 1000 }
}

function readSubject(claims: Readonly<Record<string, unknown>>, name: string): string {
  const subject = Object.hasOwn(claims, name) ? claims[name] : undefined
  if (typeof subject !== 'string' || subject.trim() === '') throw refused(`it has no ${name}`)
  return subject.trim()
}

function checkClaims(claims: Readonly<Record<string, unknown>>, rules: TokenRules, nowMs: number): CheckedToken {
  const { exp, nbf, iat, aud, iss } = claims
  const skewMs = rules.clockSkewMs
  if (typeof exp !== 'number' || exp * 1000 <= nowMs - skewMs)
    throw refused('it has expired, or has no expiration time')
  if (typeof iat !== 'number') throw refused('it has no time of issue')
  if (nbf !== undefined && (typeof nbf !== 'number' || nbf * 1000 > nowMs + skewMs))
    throw refused('it is not valid yet')
  if (rules.issuer !== null && iss !== rules.issuer) throw refused('it has a different issuer')
  if (rules.audiences.length === 0 && aud !== undefined && rules.allowsUnverifiedAudience !== true)
    throw refused('it has an audience, and sasl.oauthbearer.expected.audience is not set')
  const audiences = [aud].flat()
  if (rules.audiences.length > 0 && !rules.audiences.some((wanted) => audiences.includes(wanted)))
    throw refused('it is for another audience')
  // Keycloak sends an empty string for a client without scopes.
  const scopes = [claims[rules.scopeClaim] || []]
    .flat()
    .filter((scope) => typeof scope === 'string')
    .map((scope) => scope.trim())
  if (scopes.includes('') || new Set(scopes).size < scopes.length) throw refused('it has an empty or a repeated scope')
  return { subject: readSubject(claims, rules.subjectClaim), expiresAtMs: exp * 1000 }
}

function isSigned(alg: string, key: KeyObject, signed: string, signature: string): boolean {
  const data = Buffer.from(signed, 'latin1')
  const bytes = Buffer.from(signature, 'base64url')
  if (alg === 'EdDSA') return key.asymmetricKeyType?.startsWith('ed') === true && verify(null, data, key, bytes)
  // RFC 9864 names these algorithms after their curves.
  if (alg === 'Ed25519' || alg === 'Ed448')
    return key.asymmetricKeyType === alg.toLowerCase() && verify(null, data, key, bytes)
  const [, kind, size] = /^(RS|PS|ES)(256|384|512)$/.exec(alg) ?? []
  const wanted = kind === 'ES' ? 'ec' : 'rsa'
  if (kind === undefined || key.asymmetricKeyType !== wanted) return false
  if (kind === 'ES' && key.asymmetricKeyDetails?.namedCurve !== curves[size]) return false
  const input: VerifyKeyObjectInput = {
    key,
    ...(kind === 'ES' && { dsaEncoding: 'ieee-p1363' }),
    ...(kind === 'PS' && { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: constants.RSA_PSS_SALTLEN_DIGEST })
  }
  return verify(hashes[size], data, input, bytes)
}

/**
 * The keys of a JSON Web Key Set (RFC 7517) that can verify signatures. Throws a SyntaxError or TypeError when the text
 * is not a key set.
 */
export function readKeySet(text: string): readonly VerificationKey[] {
  const { keys } = JSON.parse(text) as { keys?: unknown }
  if (!Array.isArray(keys)) throw new TypeError('it has no keys')
  const found = keys.flatMap((jwk) => readKey(jwk ?? {}) ?? [])
  if (found.length === 0 && keys.length > 0)
    throw new TypeError(`none of its keys can verify signatures; an RSA key needs ${RSA_BITS_MIN} bits`)
  return found
}

function readKey(jwk: Record<string, unknown>): VerificationKey | undefined {
  const { use = 'sig', key_ops: operations = ['verify'], kid, alg } = jwk
  if (use !== 'sig' || !Array.isArray(operations) || !operations.includes('verify')) return undefined
  try {
    const key = createPublicKey({ key: jwk, format: 'jwk' })
    if ((key.asymmetricKeyDetails?.modulusLength ?? RSA_BITS_MIN) < RSA_BITS_MIN) return undefined
    return { key, id: typeof kid === 'string' ? kid : undefined, algorithm: typeof alg === 'string' ? alg : undefined }
  } catch {
    // A key with an unknown type or curve must not disable the other keys (RFC 7517, section 5).
    return undefined
  }
}

function decodeJsonPart(part: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(Buffer.from(part, 'base64url').toString('utf8'))
    if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Record<string, unknown>
  } catch {
    // Invalid JSON makes the token invalid.
  }
  throw refused('it is not JSON')
}

function refused(what: string, options?: ReasonOptions): Error {
  return authenticationFailed(`The token is refused: ${what}`, options)
}
