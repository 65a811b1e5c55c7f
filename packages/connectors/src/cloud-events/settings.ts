// The settings of Debezium's CloudEventsConverter.

import {
  ConfigError,
  caseless,
  flag,
  list,
  NAME_ADJUSTMENTS,
  type SettingDefinition,
  type Settings
} from '@odradek/connect'

const FORMATS = ['json', 'avro'] as const
const METADATA = 'metadata.source'

export const CLOUD_EVENTS_SETTINGS: Readonly<Record<string, SettingDefinition>> = {
  'serializer.type': {
    default: 'json',
    doc: 'The format of the event: json or avro. Their settings are json.* and avro.*.'
  },
  'data.serializer.type': { default: 'json', doc: 'The format of its data.' },
  'extension.attributes.enable': { type: 'BOOLEAN', default: 'true', doc: 'Whether the event names its source.' },
  'opentelemetry.tracing.attributes.enable': { type: 'BOOLEAN', default: 'false', doc: 'Only false is supported.' },
  'schema.name.adjustment.mode': { default: 'avro', doc: "How the name of the event's schema is fitted to Avro." },
  'schema.cloudevents.name': { doc: "The name of the event's schema." },
  'schema.data.name.source.header.enable': {
    type: 'BOOLEAN',
    default: 'false',
    doc: 'Whether the header dataSchemaName names the schema of the data.'
  },
  [METADATA]: { type: 'LIST', doc: 'value or header, then items such as id:generate and type:header.' }
}

export type CloudEventsSettings = ReturnType<typeof readCloudEventsSettings>

export function readCloudEventsSettings(settings: Settings) {
  const format = caseless(settings, 'serializer.type', FORMATS, 'json')
  const dataFormat = caseless(settings, 'data.serializer.type', format === 'avro' ? ['avro'] : FORMATS, 'json')
  caseless(settings, 'opentelemetry.tracing.attributes.enable', ['false'], 'false')
  const [general, ...items] = list(settings[METADATA] ?? 'value,id:generate,type:generate,dataSchemaName:generate')
  const isInHeaders = caseless({ [METADATA]: general ?? '' }, METADATA, ['value', 'header'], 'value') === 'header'
  const invalid = (why: string): Error =>
    new ConfigError(`Invalid value ${settings[METADATA]} for configuration ${METADATA}: ${why}`)
  const sources = new Map(
    items.map((item) => {
      const [, name, source] = /^(id|type|traceparent|dataSchemaName):(header|generate)$/.exec(item) ?? []
      if (name === undefined) throw invalid('Expected items such as id:generate and type:header')
      return [name, source]
    })
  )
  if (!isInHeaders && !(sources.has('id') && sources.has('type'))) throw invalid('A value has no id and no type')
  const isHeader = (name: string): boolean => (sources.get(name) ?? (isInHeaders ? 'header' : 'generate')) === 'header'
  const apicurioUrl = settings['avro.apicurio.registry.url']
  return {
    format,
    dataFormat,
    isInHeaders,
    hasIdHeader: isHeader('id'),
    hasTypeHeader: isHeader('type'),
    hasDataNameHeader: isHeader('dataSchemaName') && flag(settings, 'schema.data.name.source.header.enable', false),
    hasExtensions: flag(settings, 'extension.attributes.enable', true),
    schemaName: settings['schema.cloudevents.name']?.trim(),
    nameAdjustment: caseless(settings, 'schema.name.adjustment.mode', NAME_ADJUSTMENTS, 'avro'),
    registryUrl: list(apicurioUrl ?? settings['avro.schema.registry.url'])
      // Each event has this address, so a password must not be in it.
      .map((url) => url.replace(/\/\/[^/]*@/, '//'))
      .join(),
    avroClass:
      apicurioUrl === undefined
        ? 'io.confluent.connect.avro.AvroConverter'
        : 'io.apicurio.registry.utils.converter.AvroConverter'
  }
}
