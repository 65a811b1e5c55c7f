// Avro or Parquet files from the S3 sink. The bucket is a directory, which fastavro or Arrow reads.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import type { HttpRequest, HttpResponse } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import type { Dice } from './dice.ts'
import type { History, Target } from './history.ts'
import type { FileReader } from './reader.ts'

interface Options {
  readonly format: 'AvroFormat' | 'ParquetFormat'
  readonly folder: string
  readonly dice: Dice
  readonly reader: FileReader
}

export function s3Target(history: History, { format, folder, dice, reader }: Options): Target {
  /** The headers of each object. */
  const files = new Map<string, HttpRequest['headers']>()
  const request = async ({ method, url, headers, body }: HttpRequest): Promise<HttpResponse> => {
    const file = join(folder, url.slice(url.lastIndexOf('/') + 1))
    if (method === 'HEAD')
      return { status: files.has(file) ? 200 : 404, headers: files.get(file), body: Buffer.alloc(0) }

    writeFileSync(file, body ?? '', { flag: 'wx' })
    files.set(file, headers)
    return { status: 200, body: Buffer.alloc(0) }
  }
  const world = createNodeWorld()
  const sink = ownConnectors({ ...world, network: { ...world.network, request } }, '1').find(
    ({ name }) => name === 'odradek.S3Sink'
  )
  assert.ok(sink?.type === 'sink')

  const settings: Record<string, string> = {
    'store.url': 'http://127.0.0.1:1',
    's3.bucket.name': 'targets',
    'aws.access.key.id': 'key',
    'aws.secret.access.key': 'secret',
    'behavior.on.null.values': 'ignore',
    'rotate.schedule.interval.ms': '1',
    'odradek.time.types.enabled': 'true',
    'flush.size': '1000',
    'format.class': format,
    'schema.compatibility': dice.pick(['NONE', 'BACKWARD'])
  }
  const leftOut: string[] = []
  let converterSettings: Record<string, string> | undefined
  let committed = 0

  return {
    async run() {
      const records = await history.topic.read(committed, converterSettings)
      if (records.length === 0) return undefined
      const task = await sink.open({
        settings,
        signal: new AbortController().signal,
        reject: (_, error) => Promise.reject(error),
        log: (text) => leftOut.push(...(/omits the field \S*?(\w+),/.exec(text)?.slice(1) ?? []))
      })
      try {
        await task.write(records)
        while (task.heldFrom?.(records[0]) !== undefined) await task.tick?.()
        // A worker that is killed has not committed its last offsets.
        if (!dice.oneIn(5)) committed += records.length
        return undefined
      } catch (error) {
        return (error as Error).message
      }
    },

    async follow(message) {
      const [, ofConverter, name, value] = /set (value\.converter\.)?(odradek\.\S+)=(\S+)/.exec(message) ?? []
      if (ofConverter !== undefined) converterSettings = { [name]: value }
      else if (name !== undefined) settings[name] = value
      return name
    },

    check: async () => history.checkLog(await reader.read({ files: [...files.keys()] }), leftOut)
  }
}
