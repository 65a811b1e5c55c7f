// Debezium's adjustment of names to the characters that Avro allows.

export const NAME_ADJUSTMENTS = ['none', 'avro', 'avro_unicode'] as const
export type NameAdjustment = (typeof NAME_ADJUSTMENTS)[number]

/** The names of schemas keep their dots. */
export function adjustName(name: string, mode: NameAdjustment, kind: 'schema' | 'field'): string {
  if (mode === 'none') return name
  if (mode === 'avro') return name.replace(kind === 'schema' ? /^\.|[^\w.]/g : /\W/g, '_').replace(/^\d/, '_$&')
  // The underscore starts each escape sequence, so it must be escaped too.
  const invalid = kind === 'schema' ? /^[^A-Za-z]|[^A-Za-z\d.]/g : /^\d|[^A-Za-z\d]/g
  return name.replace(invalid, (letter) => `_u${letter.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
