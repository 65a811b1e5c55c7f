export interface Credentials {
  readonly username: string
  readonly password: string
}

/** Reads an Authorization header of the Basic scheme (RFC 7617). Undefined for anything else. */
export function parseBasicCredentials(header: string | readonly string[] | undefined): Credentials | undefined {
  const [, encoded = ''] = /^Basic +(\S+)$/i.exec(typeof header === 'string' ? header : '') ?? []
  const text = Buffer.from(encoded, 'base64').toString()
  const colon = text.indexOf(':')
  return colon < 0 ? undefined : { username: text.slice(0, colon), password: text.slice(colon + 1) }
}
