// The times and durations of `odradek/http`. Each entry passes a value, and returns what the service would receive.
import type { DurationInput, TimeInput } from 'odradek'
import { generateTokenKeys, KafkaHttp, signToken } from 'odradek/http'
import type { Inputs } from './streams-inputs.ts'

async function captureRequest(call: (kafka: KafkaHttp) => Promise<unknown>): Promise<unknown> {
  let request: unknown
  const fetch = async (url: string, { body }: RequestInit): Promise<Response> => {
    request = { url, body }
    return Response.json({ records: [], events: [] })
  }
  await call(new KafkaHttp({ url: 'http://localhost', fetch }))
  return request
}

export const HTTP_DURATIONS: Inputs<DurationInput, void> = {
  'ReadOptions.waitMs': (waitMs) => captureRequest((kafka) => kafka.read('news', { waitMs })),
  async 'TokenOptions.expiresInMs'(expiresInMs) {
    const token = await signToken((await generateTokenKeys()).privateKey, { subject: 'ann', allow: [], expiresInMs })
    const { exp, iat } = JSON.parse(Buffer.from(token.split('.')[1], 'base64url').toString())
    // The two claims are rounded in opposite directions.
    return Math.round((exp - iat) / 10)
  }
}

export const HTTP_TIMES: Inputs<TimeInput, void> = {
  'NewRecord.timestamp': (timestamp) => captureRequest((kafka) => kafka.send('news', { value: 'a', timestamp })),
  'Selection.from': (from) => captureRequest((kafka) => kafka.read('news', { from }))
}
