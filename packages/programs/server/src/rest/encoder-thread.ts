// The worker thread of large-values.ts.
import { parentPort } from 'node:worker_threads'
import { errorText, Lru } from '@odradek/base'
import type { EncodingJob, EncodingResult } from '@odradek/rest-server'
import { jsonEncoder } from '@odradek/schema-registry/json'

const ENCODERS_MAX = 16
const encoders = new Lru<string, (json: string) => Buffer>(ENCODERS_MAX)

function encode({ schema, id, json, matchConfluent }: EncodingJob): EncodingResult {
  try {
    const key = JSON.stringify([id, schema, matchConfluent])
    const encoder = encoders.get(key) ?? jsonEncoder(schema, { id, form: 'java', matchConfluent })
    encoders.set(key, encoder)
    return { bytes: encoder(json) }
  } catch (error) {
    return { error: errorText(error) }
  }
}

parentPort?.on('message', (job: EncodingJob) => parentPort?.postMessage(encode(job)))
