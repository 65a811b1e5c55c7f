// A folder keeps the formats of its files. A new connector gets exact decimals and times only if its folders are empty
// when it first starts, and records that in its notes.

import {
  isNewConnector,
  list,
  RetriableError,
  type Settings,
  type Sink,
  type SinkContext,
  sleep
} from '@odradek/connect'
import type { World } from '@odradek/world'
import { TIME_TYPES } from '../formats/time-types.ts'
import { Retries } from '../retries.ts'
import type { SinkBucket } from './bucket.ts'
import { s3Settings } from './settings.ts'

const NEW_FOLDER_DEFAULTS = { 'json.decimal.format': 'NUMERIC', [TIME_TYPES]: 'true' }
const NOTE = 'folder formats'

type Context = Pick<SinkContext, 'settings' | 'signal' | 'notes' | 'log'>

/** Returns the defaults that replace those of the definitions. */
export async function folderDefaults(world: World, bucket: SinkBucket, context: Context): Promise<Settings> {
  const { settings, notes } = context
  if (!isNewConnector(settings)) return {}

  let note = await notes?.get(NOTE)
  if (note === undefined) {
    const isEmpty = await withRetries(world, context, () => areFoldersEmpty(bucket, settings))
    // Another task may have written the first file meanwhile. It has stored its note before that.
    note = await notes?.get(NOTE)
    if (note === undefined) {
      note = { isExact: isEmpty }
      await notes?.put(NOTE, note)
    }
  }
  return note.isExact === true ? NEW_FOLDER_DEFAULTS : {}
}

/** The note that led to these results of `folderDefaults`. */
export const toFormatNotes = (defaults: Settings): Sink['formatNotes'] => ({
  [NOTE]: { isExact: TIME_TYPES in defaults }
})

async function areFoldersEmpty(bucket: SinkBucket, settings: Settings): Promise<boolean> {
  // With a pattern or a transform, any topic's folder may be written.
  const topics = list(settings.transforms).length > 0 ? [] : list(settings.topics)
  for (const topic of topics.length > 0 ? topics : ['']) {
    const prefix = `${s3Settings.get(settings, 'topics.dir')}/${topic}/`.replace(/(?<=^|\/)\/+/g, '')
    if (await bucket.hasObjects(prefix)) return false
  }
  return true
}

/** The worker does not retry `open`. */
async function withRetries<T>(world: World, { settings, signal, log }: Context, call: () => Promise<T>): Promise<T> {
  const retries = new Retries(world.clock, settings)
  for (;;) {
    try {
      return await call()
    } catch (error) {
      const next = error instanceof RetriableError ? retries.afterFailure(error) : error
      if (!(next instanceof RetriableError)) throw next
      log(`the bucket cannot be listed yet: ${next.message}`, 'WARN')
      await sleep(world, next.retryAfterMs ?? 0, signal)
      signal.throwIfAborted()
    }
  }
}
