// The built-in transforms, by class name.

import { cast } from './cast.ts'
import { confluentTransforms } from './confluent.ts'
import { debeziumTransforms } from './debezium/index.ts'
import { extractField, hoistField, insertField, maskField, replaceField, valueToKey } from './fields.ts'
import { dropHeaders, headerFrom, insertHeader } from './headers.ts'
import { filter, regexRouter } from './routes.ts'
import { flatten, setSchemaMetadata } from './shape.ts'
import { timestampConverter, timestampRouter } from './timestamps.ts'
import type { CreateTransform, TransformFactory } from './transform.ts'

const PACKAGE = 'org.apache.kafka.connect.transforms.'

const keyOrValueTransforms: Readonly<Record<string, TransformFactory>> = {
  Cast: cast,
  ExtractField: extractField,
  Flatten: flatten,
  HeaderFrom: headerFrom,
  HoistField: hoistField,
  InsertField: insertField,
  MaskField: maskField,
  ReplaceField: replaceField,
  SetSchemaMetadata: setSchemaMetadata,
  TimestampConverter: timestampConverter
}
const recordTransforms: Readonly<Record<string, TransformFactory>> = {
  DropHeaders: dropHeaders,
  Filter: filter,
  InsertHeader: insertHeader,
  RegexRouter: regexRouter,
  TimestampRouter: timestampRouter,
  ValueToKey: valueToKey
}

export const transforms: ReadonlyMap<string, CreateTransform> = new Map([
  ...Object.entries(keyOrValueTransforms).flatMap(([name, make]): [string, CreateTransform][] => [
    [`${PACKAGE}${name}$Key`, (settings, context) => make(settings, 'key', context)],
    [`${PACKAGE}${name}$Value`, (settings, context) => make(settings, 'value', context)]
  ]),
  ...Object.entries(recordTransforms).map(([name, make]): [string, CreateTransform] => [
    PACKAGE + name,
    (settings, context) => make(settings, 'value', context)
  ]),
  ...confluentTransforms,
  ...debeziumTransforms
])
