// The built-in converters, by class name.

import type { Settings } from '../settings.ts'
import type { Converter } from './converter.ts'
import { SimpleHeaderConverter } from './header-converter.ts'
import { JsonConverter } from './json-converter.ts'
import { BooleanConverter, ByteArrayConverter, NumberConverter, StringConverter } from './simple-converters.ts'

const PACKAGE = 'org.apache.kafka.connect.'

type Create = (
  settings: Settings,
  context?: { readonly keepsValues?: boolean; readonly keepsNulls?: boolean }
) => Converter

export const converters: ReadonlyMap<string, Create> = new Map<string, Create>([
  [`${PACKAGE}json.JsonConverter`, (settings, context) => new JsonConverter(settings, context)],
  [`${PACKAGE}storage.StringConverter`, (settings) => new StringConverter(settings)],
  [`${PACKAGE}storage.SimpleHeaderConverter`, () => new SimpleHeaderConverter()],
  [`${PACKAGE}converters.ByteArrayConverter`, () => new ByteArrayConverter()],
  [`${PACKAGE}converters.BooleanConverter`, () => new BooleanConverter()],
  ...(['Short', 'Integer', 'Long', 'Float', 'Double'] as const).map((kind): [string, () => Converter] => [
    `${PACKAGE}converters.${kind}Converter`,
    () => new NumberConverter(kind)
  ])
])
