// The plug-ins that are not connectors: transforms, predicates and converters, with their settings for validation and for forms.

import type { SettingDefinition } from './connector.ts'
import type { Converter, RecordConverter } from './converters/converter.ts'
import { converters } from './converters/index.ts'
import { jsonConverterSettings } from './converters/json-converter.ts'
import type { Settings } from './settings.ts'
import { confluentDescriptions } from './transforms/confluent.ts'
import { debeziumSettingNames } from './transforms/debezium/index.ts'
import { transforms } from './transforms/index.ts'
import { type Predicate, predicates } from './transforms/predicates.ts'
import type { Transform, TransformContext } from './transforms/transform.ts'

export type Definitions = Readonly<Record<string, SettingDefinition>>

export interface PartContext extends TransformContext {
  /** True for the converter of keys. */
  readonly isKey: boolean
}

export interface Part<T> {
  /** The value of `transforms.NAME.type`, `predicates.NAME.type` or `value.converter`; aliases may be names of Java classes. */
  readonly name: string
  readonly aliases?: readonly string[]
  readonly version: string
  /** With definitions, other settings are refused. */
  readonly settings?: Definitions | undefined
  /** The converters that this one uses, with the prefixes of their settings. */
  delegates?(settings: Settings): readonly { readonly type: string; readonly prefix: string }[]
  /** Called for each task, and to validate settings: it throws for wrong ones, and opens nothing. */
  create(settings: Settings, context: PartContext): T
}

export type TransformPlugin = Part<Transform> & { readonly type: 'transformation' }
export type PredicatePlugin = Part<Predicate> & { readonly type: 'predicate' }
export type ConverterPlugin = Part<RecordConverter> & { readonly type: 'converter' }

/** The product of each type of plug-in. */
export interface PartTypes {
  readonly transformation: Transform
  readonly predicate: Predicate
  readonly converter: RecordConverter
  readonly header_converter: Converter
}

/** The release of Apache Kafka whose plug-ins these are. */
export const VERSION = '4.3.1'

const HEADERS_ONLY = 'org.apache.kafka.connect.storage.SimpleHeaderConverter'

/** The names of the classes by the type of plug-in, in the order of the REST interface. */
export const partNames = {
  transformation: [...transforms.keys()].sort(),
  predicate: [...predicates.keys()].sort(),
  converter: [...converters.keys()].filter((name) => name !== HEADERS_ONLY).sort(),
  header_converter: [...converters.keys()].sort()
}

const text = (doc: string, byDefault?: string): SettingDefinition => ({ doc, default: byDefault })
const needed = (doc: string, type: SettingDefinition['type'] = 'STRING'): SettingDefinition => ({
  doc,
  type,
  required: true
})
const optionalList = (doc: string): SettingDefinition => ({ doc, type: 'LIST', default: '' })
const defaults: Definitions = {
  'replace.null.with.default': {
    type: 'BOOLEAN',
    default: 'true',
    doc: 'Whether a field that is null has the default of its schema.'
  }
}

const byFamily: Readonly<Record<string, Definitions>> = {
  Cast: { spec: needed('The type for the whole, or items FIELD:TYPE.', 'LIST'), ...defaults },
  ...confluentDescriptions,
  DropHeaders: { headers: needed('The headers to remove.', 'LIST') },
  ExtractField: {
    field: needed('The field that replaces the whole.'),
    'field.syntax.version': {
      default: 'V1',
      values: ['V1', 'V2'],
      isCaseless: true,
      doc: 'With V2, dots lead to nested fields.'
    },
    ...defaults
  },
  Flatten: { delimiter: text('The text between the names of nested fields.', '.') },
  HeaderFrom: {
    fields: needed('The fields that become headers.', 'LIST'),
    headers: needed('The name of the header for each field.', 'LIST'),
    operation: { ...needed('Whether the fields are removed (move) or kept (copy).'), values: ['move', 'copy'] },
    ...defaults
  },
  HoistField: { field: needed('The field that gets the whole.') },
  InsertField: {
    ...Object.fromEntries(
      ['topic', 'partition', 'offset', 'timestamp'].map((name) => [
        `${name}.field`,
        text(`The field for the record's ${name}.`)
      ])
    ),
    'static.field': text('The field for static.value.'),
    'static.value': text('The text in static.field.'),
    ...defaults
  },
  InsertHeader: { header: needed('The name of the new header.'), 'value.literal': needed('Its value.') },
  MaskField: {
    fields: needed('The fields to mask.', 'LIST'),
    replacement: text('Their new value; by default the empty value of their type.'),
    ...defaults
  },
  RegexRouter: {
    regex: needed('A pattern for the whole name of the topic.'),
    replacement: needed('The new name, with $1 for a group.')
  },
  ReplaceField: {
    exclude: optionalList('The fields to remove.'),
    include: optionalList('The only fields to keep.'),
    blacklist: { type: 'LIST', doc: 'The former name of exclude.' },
    whitelist: { type: 'LIST', doc: 'The former name of include.' },
    renames: optionalList('Items OLD:NEW.'),
    ...defaults
  },
  SetSchemaMetadata: {
    'schema.name': text('The new name of the schema.'),
    'schema.version': { type: 'INT', doc: 'The new version of the schema.' },
    ...defaults
  },
  TimestampConverter: {
    'target.type': needed('string, unix, Date, Time or Timestamp.'),
    field: text('The field with the time; by default the whole.', ''),
    format: text("The pattern of times that are text, as for Java's SimpleDateFormat.", ''),
    'unix.precision': text('The unit of times that are numbers.', 'milliseconds'),
    ...defaults
  },
  TimestampRouter: {
    // biome-ignore lint/suspicious/noTemplateCurlyInString: the placeholders of the setting
    'topic.format': text('The new name of the topic.', '${topic}-${timestamp}'),
    'timestamp.format': text("The pattern of the time in it, as for Java's SimpleDateFormat.", 'yyyyMMdd')
  },
  ValueToKey: { fields: needed('The fields of the value that become the key.', 'LIST'), ...defaults },
  HasHeaderKey: { name: needed('The name of the header.') },
  TopicNameMatches: { pattern: needed('A pattern for the whole name of the topic.') },
  StringConverter: { 'converter.encoding': text('The encoding of the text.', 'UTF-8') },
  JsonConverter: jsonConverterSettings.descriptions
}

/** The settings of a class by its full name. */
function definitionsOfPart(name: string): Definitions {
  const debezium = debeziumSettingNames.get(name)
  if (debezium !== undefined) return Object.fromEntries(debezium.map((setting) => [setting, text('As in Debezium.')]))
  return byFamily[name.replace(/^.*\.|\$.*$/g, '')] ?? {}
}

/** The built-in plug-ins by type, in the order of the REST interface. */
export function builtInParts(): { [Type in keyof PartTypes]: Part<PartTypes[Type]>[] } {
  const parts = <T>(names: readonly string[], makers: ReadonlyMap<string, Part<T>['create']>): Part<T>[] =>
    names.map((name) => ({ name, version: VERSION, settings: definitionsOfPart(name), create: makers.get(name)! }))
  return {
    transformation: parts(partNames.transformation, transforms),
    predicate: parts(partNames.predicate, predicates),
    converter: parts<RecordConverter>(partNames.converter, converters),
    header_converter: parts(partNames.header_converter, converters)
  }
}
