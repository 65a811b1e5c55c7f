// Writes each record's value to a file as one line. Accepts the settings of Java's FileStreamSinkConnector.
import { dirname } from 'node:path'
import { SerialQueue } from '@odradek/base'

import type { SinkConnector, SinkRecord } from '@odradek/connect'
import { definePluginSettings, formatValue, javaText, RetriableError, setting } from '@odradek/connect'
import type { DiskFile, World } from '@odradek/world'
import type { StandardStreams } from './source.ts'

/**
 * Values from these converters are written in Java's format, `Struct{id=1}`. Values from other converters stay JSON,
 * which readers of existing files rely on.
 */
const REGISTRY_CONVERTER = /^io\.(?:confluent|apicurio)\./

const sinkSettings = definePluginSettings({
  file: {
    ...setting.string(),
    importance: 'HIGH',
    doc: 'The file that values are appended to. If unset, they are written to standard output.'
  }
})

export function fileSink(world: World, version: string, streams?: StandardStreams): SinkConnector {
  /** Appends run serially, because two connectors may write to the same file. */
  const appends = new SerialQueue()
  return {
    type: 'sink',
    name: 'org.apache.kafka.connect.file.FileStreamSinkConnector',
    aliases: ['FileStreamSinkConnector', 'FileStreamSink'],
    version,
    settings: sinkSettings.descriptions,
    writesText: true,
    appending: () => ({}),
    open: async ({ settings, log, valueConverter = '' }) => {
      const format = REGISTRY_CONVERTER.test(valueConverter) ? javaText : formatValue
      const path = sinkSettings.get(settings, 'file')
      if (!path || path === '/dev/stdout')
        return { write: (records) => (streams?.write ?? log)(formatLines(records, format)) }
      let file: DiskFile
      try {
        file = await world.disk.open(path, 'create')
      } catch (error) {
        throw new Error(`Couldn't find or create file '${path}' for FileStreamSinkTask`, { cause: error })
      }
      // Committed offsets rely on the file's name too. A directory that cannot be opened is its owner's responsibility.
      await world.disk.syncDir(dirname(path)).catch(() => undefined)
      return {
        write: (records) => {
          const bytes = Buffer.from(formatLines(records, format))
          return appends.run(() => append(file, bytes))
        },
        flush: () => (path === '/dev/null' ? undefined : file.sync()),
        close: () => file.close()
      }
    }
  }
}

/** Looks up the file size each time, because other programs may append to the file or truncate it. */
async function append(file: DiskFile, bytes: Buffer): Promise<void> {
  const { size } = await file.stat()
  try {
    await file.write(size, [bytes])
  } catch (error) {
    // The write may have been partial if the disk is full.
    await file.truncate(size)
    throw new RetriableError(`${file.path} cannot be written: ${(error as Error).message}`, { cause: error })
  }
}

function formatLines(records: readonly SinkRecord[], format: typeof javaText): string {
  let text = ''
  for (const { valueSchema, value } of records)
    text += `${typeof value === 'string' ? value : format(valueSchema, value)}\n`
  return text
}
