import { generateKeyPairSync, sign } from 'node:crypto'

/** The key set of an identity provider, and its tokens, which last an hour unless the claims say otherwise. */
export function identityProvider(): { keySet: string; token(claims: object): string } {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')
  return {
    keySet: JSON.stringify({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid: 'first', alg: 'RS256' }] }),
    token(claims) {
      const iat = Math.floor(Date.now() / 1000)
      const signed = `${part({ alg: 'RS256', kid: 'first' })}.${part({ iat, exp: iat + 3600, ...claims })}`
      return `${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`
    }
  }
}
