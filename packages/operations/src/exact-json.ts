// JSON whose numbers keep their digits, because a double would round an int64. The browser uses this file too, and an old one
// rounds them.
const { rawJSON, isRawJSON } = JSON as unknown as {
  rawJSON(text: string): unknown
  isRawJSON?(value: unknown): boolean
}

/** Tells whether a part of the result of `parseExactly` is a number. */
export const isExactNumber = (value: unknown): boolean => isRawJSON?.(value) === true

/** `JSON.stringify` writes the numbers of the result as they are in the text. */
export const parseExactly = (text: string): unknown =>
  JSON.parse(text, (_, value: unknown, context?: { source: string }) =>
    typeof value === 'number' && context ? rawJSON(context.source) : value
  )

/** `value.lines[0]["unit price"]` has the steps value, lines, 0 and unit price. */
export const parsePath = (field: string): string[] =>
  Array.from(field.matchAll(/\[(["']?)(.*?)\1\]|[^.[]+/g), ([whole, , inner]) => inner ?? whole)

/** The parts of JSON at a path such as `items.0.name` or `items.*.name`. */
export function fieldsAt(json: unknown, path: readonly string[]): unknown[] {
  let parts = [json]
  for (const step of path)
    parts = parts.flatMap((part) => {
      if (typeof part !== 'object' || part === null || isExactNumber(part)) return []
      if (Object.hasOwn(part, step)) return [(part as Record<string, unknown>)[step]]
      return step === '*' ? Object.values(part) : []
    })
  return parts
}
