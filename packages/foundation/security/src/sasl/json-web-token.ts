// Tokens of OAUTHBEARER (RFC 7519): the keys that may sign them, and Kafka's rules for their claims. token-verifier.ts
// verifies signed tokens. Only a listener that is configured for unsecured tokens uses `checkUnsecuredToken`.

import { createPublicKey, type KeyObject } from 'node:crypto'
import type { ReasonOptions } from '@odradek/base'
import { type Groups, readGroups } from '../groups.ts'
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
  readonly groupsClaim?: string | undefined
}

export interface CheckedToken {
  readonly subject: string
  readonly expiresAtMs: number
  /** Only with a `groupsClaim`. */
  readonly groups?: Groups
}

const TOKEN_CHARS_MAX = 64 * 1024
/** RFC 7518, section 3.3. */
const RSA_BITS_MIN = 2048
const KEY_TYPES: readonly unknown[] = ['rsa', 'ec', 'ed25519']
export const SUPPORTED_TOKEN_KEYS = `RSA with at least ${RSA_BITS_MIN} bits, ECDSA or Ed25519`

export type Claims = Readonly<Record<string, unknown>>

/** The unverified header. Throws SASL_AUTHENTICATION_FAILED. */
export function readHeader(token: string): Readonly<Record<string, unknown>> {
  const parts = token.split('.')
  if (token.length > TOKEN_CHARS_MAX || parts.length !== 3) throw refused('it does not have three parts')
  return decodeJsonPart(parts[0])
}

/**
 * Checks a token without a signature, for tests. `options` are those of the login module. Throws
 * SASL_AUTHENTICATION_FAILED; the token is not in the message.
 */
export function checkUnsecuredToken(
  token: string,
  options: Readonly<Record<string, string>>,
  nowMs: number,
  groupsClaim?: string
): CheckedToken {
  const parts = token.split('.')
  if (readHeader(token).alg !== 'none' || parts[2] !== '')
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
  const groups = groupsClaim && { groups: readGroups(claims, groupsClaim) }
  return { subject: readSubject(claims, option('PrincipalClaimName') || 'sub'), expiresAtMs: exp * 1000, ...groups }
}

function readSubject(claims: Readonly<Record<string, unknown>>, name: string): string {
  const subject = Object.hasOwn(claims, name) ? claims[name] : undefined
  if (typeof subject !== 'string' || subject.trim() === '') throw refused(`it has no ${name}`)
  return subject.trim()
}

/** Applies the rules that Kafka adds to the standard ones to the claims of a verified token. */
export function checkKafkaClaims(claims: Claims, rules: TokenRules): CheckedToken {
  const { exp, aud } = claims as { exp: number; aud?: unknown }
  if (rules.audiences.length === 0 && aud !== undefined && rules.allowsUnverifiedAudience !== true)
    throw refused('it has an audience, and sasl.oauthbearer.expected.audience is not set')
  // Keycloak sends an empty string for a client without scopes.
  const scopes = [claims[rules.scopeClaim] || []]
    .flat()
    .filter((scope) => typeof scope === 'string')
    .map((scope) => scope.trim())
  if (scopes.includes('') || new Set(scopes).size < scopes.length) throw refused('it has an empty or a repeated scope')
  const groups = rules.groupsClaim && { groups: readGroups(claims, rules.groupsClaim) }
  return { subject: readSubject(claims, rules.subjectClaim), expiresAtMs: exp * 1000, ...groups }
}

export function canVerifyTokens({ asymmetricKeyType, asymmetricKeyDetails }: KeyObject): boolean {
  return KEY_TYPES.includes(asymmetricKeyType) && (asymmetricKeyDetails?.modulusLength ?? RSA_BITS_MIN) >= RSA_BITS_MIN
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
    throw new TypeError(`none of its keys can verify signatures; a key must be ${SUPPORTED_TOKEN_KEYS}`)
  return found
}

function readKey(jwk: Record<string, unknown>): VerificationKey | undefined {
  const { use = 'sig', key_ops: operations = ['verify'], kid, alg } = jwk
  if (use !== 'sig' || !Array.isArray(operations) || !operations.includes('verify')) return undefined
  try {
    const key = createPublicKey({ key: jwk, format: 'jwk' })
    if (!canVerifyTokens(key)) return undefined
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

export function refused(what: string, options?: ReasonOptions): Error {
  return authenticationFailed(`The token is refused: ${what}`, options)
}
