// The subject of a certificate as Java writes it (RFC 2253), because ACLs, super users and mapping rules compare that
// text.
import { children, type DerNode, derNodes, readOid, Tag } from '@odradek/base/key-stores'

/** The attributes that have a keyword. Any other is written as its OID and its bytes. */
const keywords: Readonly<Record<string, string>> = {
  '2.5.4.3': 'CN',
  '2.5.4.6': 'C',
  '2.5.4.7': 'L',
  '2.5.4.8': 'ST',
  '2.5.4.9': 'STREET',
  '2.5.4.10': 'O',
  '2.5.4.11': 'OU',
  '0.9.2342.19200300.100.1.1': 'UID',
  '0.9.2342.19200300.100.1.25': 'DC'
}
/** By tag: UTF8String, PrintableString, T61String, IA5String, GeneralString, BMPString. */
const encodings: Readonly<Record<number, string>> = {
  12: 'utf-8',
  19: 'latin1',
  20: 'latin1',
  22: 'latin1',
  27: 'latin1',
  30: 'utf-16be'
}
const SET = 0x31
/** The subject follows the serial number, the algorithm, the issuer and the validity. */
const SUBJECT_INDEX = 4

/** Throws a RangeError when the certificate is not DER. */
export function distinguishedName(certificate: Buffer): string {
  const [signed] = children(derNodes(certificate)[0])
  const subject = children(signed).filter(({ tag }) => tag !== Tag.CONTEXT_0)[SUBJECT_INDEX]
  return children(subject)
    .map((part) => children(part, SET).map(attributeText).join('+'))
    .reverse()
    .join(',')
}

function attributeText(attribute: DerNode): string {
  const [type, { tag, content, bytes }] = children(attribute)
  const oid = readOid(type)
  const keyword = keywords[oid]
  const encoding = encodings[tag]
  if (keyword === undefined || encoding === undefined) return `${keyword ?? oid}=#${bytes.toString('hex')}`
  const text = new TextDecoder(encoding, { ignoreBOM: true }).decode(content)
  return `${keyword}=${text.replace(/[,=+<>#;"\\]|^[ \r]+|[ \r]+$/g, (marks) => marks.replace(/./gs, '\\$&')).replaceAll('\0', '\\00')}`
}
