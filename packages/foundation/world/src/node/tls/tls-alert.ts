// Tells a client why its certificate is refused. node:tls checks a certificate only after OpenSSL has accepted the
// handshake, and has no call that sends an alert. At that moment OpenSSL's last messages are not sent yet, so the alert
// is written in their place: as plain text in TLS 1.2, and as the first record under the server's traffic secret in TLS
// 1.3 (RFC 8446, sections 5.2 and 7.3).
import { type CipherGCM, createCipheriv, createHmac } from 'node:crypto'
import type { TLSSocket } from 'node:tls'

const ALERT = 21
const APPLICATION_DATA = 23
const FATAL = 2
const TAG_BYTES = 16
const IV_BYTES = 12
const Alert = {
  handshakeFailure: 40,
  badCertificate: 42,
  unsupportedCertificate: 43,
  certificateExpired: 45,
  unknownCa: 48,
  certificateRequired: 116
}
const SUITES: Readonly<Record<string, { cipher: string; keyBytes: number; hash: string }>> = {
  TLS_AES_128_GCM_SHA256: { cipher: 'aes-128-gcm', keyBytes: 16, hash: 'sha256' },
  TLS_AES_256_GCM_SHA384: { cipher: 'aes-256-gcm', keyBytes: 32, hash: 'sha384' },
  TLS_CHACHA20_POLY1305_SHA256: { cipher: 'chacha20-poly1305', keyBytes: 32, hash: 'sha256' }
}

/** The reason for a client that has sent no certificate. */
export const NO_CERTIFICATE = 'peer did not return a certificate'

/** The server's traffic secret, if the line of a `keylog` event has it. */
export function trafficSecretIn(line: Buffer): Buffer | undefined {
  const [label, , secret] = line.toString('latin1').trim().split(' ')
  return label === 'SERVER_TRAFFIC_SECRET_0' ? Buffer.from(secret, 'hex') : undefined
}

/** `reason` is NO_CERTIFICATE or the code of OpenSSL's check. Nothing else may be sent on the connection afterwards. */
export function alertRecord(socket: TLSSocket, reason: string, secret: Buffer | undefined): Buffer {
  const suite = SUITES[socket.getCipher().standardName]
  const isEncrypted = suite !== undefined && secret !== undefined
  const description = describe(reason, isEncrypted)
  if (!isEncrypted) return Buffer.from([ALERT, 3, 3, 0, 2, FATAL, description])
  const content = Buffer.from([FATAL, description, ALERT])
  const header = Buffer.from([APPLICATION_DATA, 3, 3, 0, content.length + TAG_BYTES])
  const expand = (label: string, length: number): Buffer => {
    const info = Buffer.from([0, length, 6 + label.length, ...Buffer.from(`tls13 ${label}`), 0, 1])
    return createHmac(suite.hash, secret).update(info).digest().subarray(0, length)
  }
  const cipher = createCipheriv(suite.cipher, expand('key', suite.keyBytes), expand('iv', IV_BYTES)) as CipherGCM
  cipher.setAAD(header)
  return Buffer.concat([header, cipher.update(content), cipher.final(), cipher.getAuthTag()])
}

function describe(reason: string, isTls13: boolean): number {
  if (reason === NO_CERTIFICATE) return isTls13 ? Alert.certificateRequired : Alert.handshakeFailure
  if (reason === 'CERT_HAS_EXPIRED') return Alert.certificateExpired
  if (reason === 'INVALID_PURPOSE') return Alert.unsupportedCertificate
  // Foreign text: OpenSSL's names for verification failures.
  return /ISSUER|SELF_SIGNED|LEAF_SIGNATURE|UNTRUSTED/.test(reason) ? Alert.unknownCa : Alert.badCertificate
}
