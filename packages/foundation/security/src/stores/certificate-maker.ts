// Certificates for development (X.509 v3, RFC 5280) with keys on the curve P-256: an authority and the certificates
// that it signs. Contains only the parts of DER that are needed.
import { createHash, createPrivateKey, createPublicKey, type KeyObject, sign, X509Certificate } from 'node:crypto'

export interface MadeCertificate {
  /** PEM. */
  readonly certificate: string
  readonly key: string
}

export interface CertificateOptions {
  readonly commonName: string
  /** The host names and addresses for which a server may use the certificate. */
  readonly hosts?: readonly string[]
  /** Default: a self-signed authority, which can sign others. */
  readonly issuer?: MadeCertificate
  /** The keys of the certificate. */
  readonly keyPair: { readonly privateKey: KeyObject; readonly publicKey: KeyObject }
  /** 16 random bytes. */
  readonly serial: Buffer
  readonly notBeforeMs: number
  readonly notAfterMs: number
}

const OID = {
  ecdsaWithSha256: '1.2.840.10045.4.3.2',
  commonName: '2.5.4.3',
  organization: '2.5.4.10',
  basicConstraints: '2.5.29.19',
  keyUsage: '2.5.29.15',
  extendedKeyUsage: '2.5.29.37',
  subjectAltName: '2.5.29.17',
  subjectKeyId: '2.5.29.14',
  authorityKeyId: '2.5.29.35',
  serverAuth: '1.3.6.1.5.5.7.3.1',
  clientAuth: '1.3.6.1.5.5.7.3.2'
}
const ORGANIZATION = 'Odradek development'

export function makeCertificate(options: CertificateOptions): MadeCertificate {
  const { commonName, issuer, keyPair, serial, notBeforeMs, notAfterMs } = options
  const signerKey = issuer === undefined ? keyPair.privateKey : createPrivateKey(issuer.key)
  const spki = keyPair.publicKey.export({ format: 'der', type: 'spki' })
  const algorithm = sequence(oid(OID.ecdsaWithSha256))
  const body = sequence(
    tagged(0xa0, integer(Buffer.from([2]))),
    integer(Buffer.concat([Buffer.from([0x01]), serial.subarray(1)])),
    algorithm,
    encodeName(issuer === undefined ? commonName : readCommonName(issuer)),
    sequence(time(notBeforeMs), time(notAfterMs)),
    encodeName(commonName),
    spki,
    tagged(0xa3, sequence(...extensions(options, spki, issuer === undefined ? spki : certificatePublicKey(issuer))))
  )
  const signature = sign('sha256', body, signerKey)
  const der = sequence(body, algorithm, tagged(0x03, Buffer.concat([Buffer.from([0]), signature])))
  const lines = der.toString('base64').match(/.{1,64}/g) ?? []
  return {
    certificate: `-----BEGIN CERTIFICATE-----\n${lines.join('\n')}\n-----END CERTIFICATE-----\n`,
    key: keyPair.privateKey.export({ format: 'pem', type: 'pkcs8' }) as string
  }
}

function extensions({ issuer, hosts = [] }: CertificateOptions, spki: Buffer, issuerSpki: Buffer): Buffer[] {
  const isAuthority = issuer === undefined
  const keyId = createHash('sha1').update(spki).digest()
  const issuerKeyId = createHash('sha1').update(issuerSpki).digest()
  // digitalSignature; an authority also signs certificates and lists of revoked ones
  const usage = isAuthority ? Buffer.from([1, 0x86]) : Buffer.from([7, 0x80])
  const all = [
    extension(OID.basicConstraints, isAuthority ? sequence(tagged(0x01, Buffer.from([0xff]))) : sequence(), true),
    extension(OID.keyUsage, tagged(0x03, usage), true),
    extension(OID.subjectKeyId, tagged(0x04, keyId)),
    extension(OID.authorityKeyId, sequence(tagged(0x80, issuerKeyId)))
  ]
  if (!isAuthority) all.push(extension(OID.extendedKeyUsage, sequence(oid(OID.serverAuth), oid(OID.clientAuth))))
  if (hosts.length > 0) all.push(extension(OID.subjectAltName, sequence(...hosts.map(hostName))))
  return all
}

function extension(id: string, value: Buffer, isCritical = false): Buffer {
  return sequence(oid(id), ...(isCritical ? [tagged(0x01, Buffer.from([0xff]))] : []), tagged(0x04, value))
}

function hostName(host: string): Buffer {
  if (/^\d+\.\d+\.\d+\.\d+$/.test(host)) return tagged(0x87, Buffer.from(host.split('.').map(Number)))
  if (!host.includes(':')) return tagged(0x82, Buffer.from(host, 'latin1'))
  const [head, tail = ''] = host.split('::')
  const groups = (part: string): number[] =>
    part === '' ? [] : part.split(':').map((group) => Number.parseInt(group, 16))
  const first = groups(head)
  const last = groups(tail)
  const bytes = Buffer.alloc(16)
  for (const [index, group] of first.entries()) bytes.writeUInt16BE(group, index * 2)
  for (const [index, group] of last.entries()) bytes.writeUInt16BE(group, (8 - last.length + index) * 2)
  return tagged(0x87, bytes)
}

function certificatePublicKey({ certificate }: MadeCertificate): Buffer {
  return createPublicKey(certificate).export({ format: 'der', type: 'spki' })
}

export function readCommonName({ certificate }: MadeCertificate): string {
  return /^CN=(.*)$/m.exec(new X509Certificate(certificate).subject)?.[1] ?? ''
}

function encodeName(commonName: string): Buffer {
  const part = (id: string, text: string): Buffer =>
    tagged(0x31, sequence(oid(id), tagged(0x0c, Buffer.from(text, 'utf8'))))
  return sequence(part(OID.organization, ORGANIZATION), part(OID.commonName, commonName))
}

function time(ms: number): Buffer {
  const text = new Date(ms).toISOString().replace(/[-:T]|\.\d+/g, '')
  // Two digits for years up to 2049.
  return Number(text.slice(0, 4)) < 2050 ? tagged(0x17, Buffer.from(text.slice(2))) : tagged(0x18, Buffer.from(text))
}

function oid(id: string): Buffer {
  const [first, second, ...rest] = id.split('.').map(Number)
  const bytes = [first * 40 + second]
  for (const arc of rest) {
    const septets = [arc & 0x7f]
    for (let left = arc >>> 7; left > 0; left >>>= 7) septets.unshift((left & 0x7f) | 0x80)
    bytes.push(...septets)
  }
  return tagged(0x06, Buffer.from(bytes))
}

function integer(bytes: Buffer): Buffer {
  return tagged(0x02, bytes)
}

function sequence(...parts: readonly Buffer[]): Buffer {
  return tagged(0x30, Buffer.concat(parts))
}

function tagged(tag: number, content: Buffer): Buffer {
  const { length } = content
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >>> 8, length & 0xff]
  return Buffer.concat([Buffer.from([tag, ...size]), content])
}
