// Debezium's CloudEventsConverter for sources. Writes a change event as a structured-mode CloudEvent, in JSON or Avro.

import {
  type ConnectValue,
  type ConverterPlugin,
  JsonConverter,
  type Plugins,
  type RawHeader,
  type RecordConverter,
  type Schema,
  ServiceError,
  type Settings,
  withPrefix
} from '@odradek/connect'
import { type CloudEvent, CloudEvents, textAttribute, toStruct } from './event.ts'
import { CLOUD_EVENTS_SETTINGS, type CloudEventsSettings, readCloudEventsSettings } from './settings.ts'

export function cloudEventsConverter(plugins: Plugins, version: string): ConverterPlugin {
  return {
    type: 'converter',
    name: 'io.debezium.converters.CloudEventsConverter',
    version,
    settings: CLOUD_EVENTS_SETTINGS,
    delegates: (given) => [
      { type: 'JsonConverter', prefix: 'json.' },
      { type: readCloudEventsSettings(given).avroClass, prefix: 'avro.' }
    ],
    create(given, context) {
      const settings = readCloudEventsSettings(given)
      const avro =
        settings.dataFormat === 'avro'
          ? plugins
              .part('converter', settings.avroClass, 'data.serializer.type')
              .create(withPrefix(given, 'avro.'), { ...context, isKey: false })
          : undefined
      return new CloudEventsConverter(settings, withPrefix(given, 'json.'), { ...context, avro })
    }
  }
}

class CloudEventsConverter implements RecordConverter {
  readonly usesHeaders = true
  readonly #settings: CloudEventsSettings
  readonly #events: CloudEvents
  readonly #json: JsonConverter
  readonly #jsonData: JsonConverter
  readonly #avro: RecordConverter | undefined

  constructor(
    settings: CloudEventsSettings,
    json: Settings,
    { avro, keepsValues, keepsNulls }: { avro?: RecordConverter; keepsValues?: boolean; keepsNulls?: boolean }
  ) {
    this.#settings = settings
    this.#events = new CloudEvents(settings)
    this.#json = new JsonConverter({ ...json, 'schemas.enable': 'false' }, { keepsValues, keepsNulls })
    this.#jsonData = new JsonConverter(json, { keepsValues, keepsNulls })
    this.#avro = avro
  }

  fromConnect(schema: Schema | null, value: ConnectValue, topic: string, headers: RawHeader[] = []) {
    const event = schema === null || value === null ? undefined : this.#events.create(schema, value, headers)
    if (event === undefined) return null
    if (this.#avro !== undefined) return this.#withAvroData(this.#avro, event, topic)
    const head = toStruct(event.schemaName, [...event.attributes, ...event.extensions])
    const data = this.#jsonData.fromConnect(event.data.schema, event.data.value)
    return Buffer.from(`${this.#json.writeValue(head.schema, head.value).slice(0, -1)},"data":${data}}`)
  }

  toConnect(): never {
    throw new ServiceError(
      'The CloudEventsConverter only supports sources; use the JsonConverter to read such events in a sink'
    )
  }

  async #withAvroData(avro: RecordConverter, event: CloudEvent, topic: string): Promise<Buffer | null> {
    const isAvro = this.#settings.format === 'avro'
    const data = await avro.fromConnect(event.data.schema, event.data.value, isAvro ? `${topic}-data` : topic)
    const { schema, value } = toStruct(event.schemaName, [
      ...event.attributes,
      textAttribute('dataschema', `${this.#settings.registryUrl}/schemas/ids/${data?.readInt32BE(1)}`),
      ...event.extensions,
      { name: 'data', schema: { type: 'BYTES' }, value: data }
    ])
    return isAvro ? await avro.fromConnect(schema, value, topic) : this.#json.fromConnect(schema, value)
  }
}
