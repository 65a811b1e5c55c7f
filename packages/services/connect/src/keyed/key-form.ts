// The form of a key is its bytes without the values. Keys of the same form have the same fields and types.

const OPEN_BRACE = 0x7b
/** The magic byte and the id of a registered schema. */
const REGISTRY_HEAD_BYTES = 5
const PAYLOAD = Buffer.from(',"payload":')
const FIELD_NAME = /[{,]\s*"[^"]*"\s*:/g

export function keyForm(key: Buffer | null): string {
  if (key === null) return 'none'
  if (key[0] === 0 && key.length > REGISTRY_HEAD_BYTES) return key.toString('latin1', 0, REGISTRY_HEAD_BYTES)
  if (key[0] !== OPEN_BRACE) return ''

  const schemaEnd = key.indexOf(PAYLOAD)
  return schemaEnd < 0 ? String(key.toString('latin1').match(FIELD_NAME)) : key.toString('latin1', 0, schemaEnd)
}
