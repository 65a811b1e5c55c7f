// Parses JSON written by other programs, without throwing on invalid input.

/** undefined for text that is not JSON. */
export function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** The fields of a JSON object. Any other text has no fields. */
export function parseJsonFields(text: string): Record<string, unknown> {
  const value = tryParseJson(text)
  return typeof value === 'object' && !Array.isArray(value) ? { ...value } : {}
}
