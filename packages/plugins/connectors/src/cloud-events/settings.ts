// The settings of Debezium's CloudEventsConverter.

import {
  ConfigError,
  caseless,
  definePluginSettings,
  list,
  NAME_ADJUSTMENTS,
  type Settings,
  setting
} from '@odradek/connect'

const FORMATS = ['json', 'avro'] as const
const METADATA = 'metadata.source'

const eventSettings = definePluginSettings({
  'serializer.type': {
    ...setting.oneOf(FORMATS, 'json'),
    hides: ['values'],
    doc: 'The format of the event: json or avro. Their settings are json.* and avro.*.'
  },
  'data.serializer.type': { ...setting.oneOf(FORMATS, 'json'), hides: ['values'], doc: 'The format of its data.' },
  'extension.attributes.enable': { ...setting.boolean(true), doc: 'Whether the event includes its source.' },
  'opentelemetry.tracing.attributes.enable': { ...setting.boolean(false), doc: 'Only false is supported.' },
  'schema.name.adjustment.mode': {
    ...setting.oneOf(NAME_ADJUSTMENTS, 'avro'),
    hides: ['values'],
    doc: "How the name of the event's schema is adjusted to be valid in Avro."
  },
  'schema.cloudevents.name': { ...setting.string(), doc: "The name of the event's schema." },
  'schema.data.name.source.header.enable': {
    ...setting.boolean(false),
    doc: 'Whether the header dataSchemaName names the schema of the data.'
  },
  [METADATA]: {
    ...setting.hidingDefault(setting.list(['value', 'id:generate', 'type:generate', 'dataSchemaName:generate'])),
    doc: 'value or header, then items such as id:generate and type:header.'
  }
})

export const CLOUD_EVENTS_SETTINGS = eventSettings.descriptions

export type CloudEventsSettings = ReturnType<typeof readCloudEventsSettings>

export function readCloudEventsSettings(settings: Settings) {
  const format = eventSettings.get(settings, 'serializer.type')
  const dataFormat =
    format === 'avro'
      ? caseless(settings, 'data.serializer.type', ['avro'], eventSettings.defaults['data.serializer.type'])
      : eventSettings.get(settings, 'data.serializer.type')
  caseless(settings, 'opentelemetry.tracing.attributes.enable', ['false'], 'false')
  const [general, ...items] = eventSettings.get(settings, METADATA)
  const isInHeaders = caseless({ [METADATA]: general ?? '' }, METADATA, ['value', 'header'], 'value') === 'header'
  const invalid = (why: string): Error =>
    ConfigError.forSetting({ setting: METADATA, value: settings[METADATA], problem: why })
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
    hasDataNameHeader:
      isHeader('dataSchemaName') && eventSettings.get(settings, 'schema.data.name.source.header.enable'),
    hasExtensions: eventSettings.get(settings, 'extension.attributes.enable'),
    schemaName: eventSettings.get(settings, 'schema.cloudevents.name'),
    nameAdjustment: eventSettings.get(settings, 'schema.name.adjustment.mode'),
    registryUrl: list(apicurioUrl ?? settings['avro.schema.registry.url'])
      // This URL is written into every event, so remove any credentials.
      .map((url) => url.replace(/\/\/[^/]*@/, '//'))
      .join(),
    avroClass:
      apicurioUrl === undefined
        ? 'io.confluent.connect.avro.AvroConverter'
        : 'io.apicurio.registry.utils.converter.AvroConverter'
  }
}
