// Debezium's converter for outboxes whose payload is already serialized. Bytes pass through unchanged, and a delegate
// converter handles all other values.

import {
  type ConverterPlugin,
  DataError,
  definePluginSettings,
  type Plugins,
  setting,
  withPrefix
} from '@odradek/connect'

const DELEGATE = 'delegate.converter.type'
const converterSettings = definePluginSettings({
  [DELEGATE]: {
    ...setting.string(),
    doc: `The converter for values that are not bytes; its settings are ${DELEGATE}.*.`
  }
})

export function binaryDataConverter(plugins: Plugins, version: string): ConverterPlugin {
  return {
    type: 'converter',
    name: 'io.debezium.converters.BinaryDataConverter',
    aliases: ['io.debezium.converters.ByteBufferConverter', 'io.debezium.converters.ByteArrayConverter'],
    version,
    settings: converterSettings.descriptions,
    delegates: (settings) => (DELEGATE in settings ? [{ type: settings[DELEGATE], prefix: `${DELEGATE}.` }] : []),
    create(settings, context) {
      const type = converterSettings.get(settings, DELEGATE)
      const delegate =
        type === undefined
          ? undefined
          : plugins.part('converter', type, DELEGATE).create(withPrefix(settings, `${DELEGATE}.`), context)
      return {
        toConnect: (value) => ({ schema: { type: 'BYTES', optional: true }, value }),
        // As in Debezium, the delegate does not receive the headers.
        fromConnect(schema, value, topic) {
          const mayBeBytes = schema === null || schema.type === 'BYTES'
          if (mayBeBytes && value === null) return null
          if (mayBeBytes && value instanceof Uint8Array)
            return Buffer.from(value.buffer, value.byteOffset, value.length)
          if (delegate === undefined)
            throw new DataError(`A value for ${topic} is not a byte array, and needs ${DELEGATE}`)
          return delegate.fromConnect(schema, value, topic)
        }
      }
    }
  }
}
