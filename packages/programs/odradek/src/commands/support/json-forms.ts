// Decoded records have two JSON forms, logical and raw, and a few inputs are valid in both: the decimal "1234" is a
// number or base64, and a null Protobuf Value is set or unset. Input of unknown form is parsed both ways, and the
// results must agree.
import { errorText, isJsonObject, parseExactJson } from '@odradek/base'
import type { ResolvedSchema } from '@odradek/schema-registry'
import { type Arguments, usageError } from './arguments.ts'
import type { CommandIo } from './io.ts'

export const FORMS = ['logical', 'raw'] as const
export type Form = (typeof FORMS)[number]

const ID_BYTES = 5
const SHOWN_MAX = 80

export function chosenForm(args: Arguments, { env }: CommandIo): Form | undefined {
  const name = args.choice('json-form', FORMS) ?? env.ODRADEK_JSON_FORM
  const form = FORMS.find((each) => each === name)
  if (name && form === undefined) throw usageError(`ODRADEK_JSON_FORM must be logical or raw, not ${name}`)
  return form
}

interface EncoderOptions {
  readonly id: number
  readonly message: string | undefined
  readonly isKey: boolean
  readonly isRow: boolean
  readonly form: Form | undefined
}

/** `printed` is the form in which `consume` printed the input. It takes precedence over the form in the options. */
export async function createEncoder(
  schema: ResolvedSchema,
  options: EncoderOptions
): Promise<(text: string, printed?: Form) => Buffer> {
  const { jsonEncoder, jsonMapping } = await import('@odradek/schema-registry/json')
  if (options.isRow || schema.schemaType === 'JSON') return jsonEncoder(schema, options)
  const [logical, raw] = FORMS.map((form) => jsonEncoder(schema, { ...options, form }))
  const { print } = jsonMapping(schema)
  return (text, printed) => {
    const form = printed ?? options.form
    if (form !== undefined) return form === 'raw' ? raw(text) : logical(text)
    const [asLogical, asRaw] = [logical, raw].map((encode) => attempt(() => encode(text)))
    // Any four-letter word is valid base64, so a string that only fits the raw form may be a mistake.
    if (typeof asLogical === 'string')
      throw new Error(
        typeof asRaw === 'string' ? asLogical : `${asLogical}; for base64 and fields, add --json-form raw`
      )
    if (typeof asRaw === 'string' || asRaw.equals(asLogical)) return asLogical
    const values = [asLogical, asRaw].map((bytes) => attempt(() => parseExactJson(print(bytes.subarray(ID_BYTES)))))
    const difference = describeDifference(values, [])
    if (difference !== undefined) throw new Error(difference)
    return asLogical
  }
}

/** Returns the result, or the error message. */
function attempt<T>(run: () => T): T | string {
  try {
    return run()
  } catch (error) {
    return errorText(error)
  }
}

function describeDifference(values: readonly unknown[], path: readonly string[]): string | undefined {
  const texts = values.map((value) => JSON.stringify(value) ?? 'unset')
  if (texts[0] === texts[1]) return undefined
  if (values.every(isJsonObject) || values.every(Array.isArray)) {
    for (const key of new Set(values.flatMap((value) => Object.keys(value)))) {
      const found = describeDifference(
        values.map((value) => Reflect.get(value, key)),
        [...path, key]
      )
      if (found !== undefined) return found
    }
  }
  const readings = FORMS.map((form, at) => `${texts[at].slice(0, SHOWN_MAX)} with --json-form ${form}`)
  return `${path.join('.') || 'it'} is ${readings.join(', and ')}: choose one`
}
