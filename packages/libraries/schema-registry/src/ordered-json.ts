// JSON objects that keep the order of their properties. A plain object lists integer names first.
import { isJsonObject, type JsonObject, parseExactJson } from '@odradek/base'

/** Like `Object.fromEntries`, but `Object.keys` and `JSON.stringify` follow the entries. Do not add properties. */
export function orderedObject(entries: readonly (readonly [string, unknown])[]): JsonObject {
  const object = Object.fromEntries(entries)
  if (Object.keys(object).every((name, index) => name === entries[index][0])) return object
  const names = [...new Set(entries.map(([name]) => name))]
  return new Proxy(object, { ownKeys: () => names })
}

/** Like `parseExactJson`, for JSON without white space or needless escapes. */
export function parseOrderedJson(compact: string): unknown {
  // A prefix hides integer names from the parser. Names that look prefixed get one too, so that it can be removed.
  const prefixed = compact.replace(/[{,]"(?=#*\d+":)/g, '$&#')
  const parsed = parseExactJson(prefixed)
  return prefixed === compact ? parsed : removePrefixes(parsed)
}

function removePrefixes(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(removePrefixes)
  if (!isJsonObject(value)) return value
  return orderedObject(
    Object.entries(value).map(([name, each]) => [name.replace(/^#(?=#*\d+$)/, ''), removePrefixes(each)])
  )
}
