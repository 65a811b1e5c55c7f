// The built-in transforms, by class name.

import { cast } from './cast.ts'
import { confluentTransforms } from './confluent.ts'
import { debeziumTransforms } from './debezium/index.ts'
import { extractField, hoistField, insertField, maskField, replaceField, valueToKey } from './fields.ts'
import { dropHeaders, headerFrom, insertHeader } from './headers.ts'
import { filter, regexRouter } from './routes.ts'
import { flatten, setSchemaMetadata } from './shape.ts'
import { timestampConverter, timestampRouter } from './timestamps.ts'
import type { CreateTransform, TransformMaker } from './transform.ts'

const PACKAGE = 'org.apache.kafka.connect.transforms.'

const ofPart: Readonly<Record<string, TransformMaker>> = {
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
const ofRecord: Readonly<Record<string, TransformMaker>> = {
  DropHeaders: dropHeaders,
  Filter: filter,
  InsertHeader: insertHeader,
  RegexRouter: regexRouter,
  TimestampRouter: timestampRouter,
  ValueToKey: valueToKey
}

export const transforms: ReadonlyMap<string, CreateTransform> = new Map([
  ...Object.entries(ofPart).flatMap(([name, make]): [string, CreateTransform][] => [
    [`${PACKAGE}${name}$Key`, (settings, context) => make(settings, 'key', context)],
    [`${PACKAGE}${name}$Value`, (settings, context) => make(settings, 'value', context)]
  ]),
  ...Object.entries(ofRecord).map(([name, make]): [string, CreateTransform] => [
    PACKAGE + name,
    (settings, context) => make(settings, 'value', context)
  ]),
  ...confluentTransforms,
  ...debeziumTransforms
])
