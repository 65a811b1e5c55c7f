// The program that browsers-and-workers.long.ts runs in Chromium and in workerd: a user sends records with its own keys,
// and follows them until each partition has brought its last one.
import { KafkaHttp, KafkaHttpError, signToken } from '../../packages/programs/odradek/src/http/index.ts'

export interface Visit {
  /** Of nginx. */
  readonly url: string
  /** Of the application, which gives out tokens and says when to stop sending. */
  readonly appUrl: string
  readonly topic: string
  readonly partitions: number
  readonly user: string
  /** A function signs its tokens itself. */
  readonly privateKey?: string
}

export interface Seen {
  readonly partition: number
  readonly offset: number
  readonly key: unknown
  readonly value: unknown
}

export interface Report {
  readonly seen: Seen[]
  readonly sent: {
    readonly value: string
    readonly stored: string
    readonly code?: string
    readonly partition?: number
    readonly offset?: number
  }[]
  readonly gaps: number
  readonly tokens: number
  readonly reconnections: number
  readonly foreignStatus: number | undefined
}

const KEYS = 8
const PAUSE_MS = 50

export const tokenFor = (privateKey: string, { user, topic }: Pick<Visit, 'user' | 'topic'>): Promise<string> =>
  signToken(privateKey, {
    subject: user,
    expiresInMs: 3000,
    allow: [{ topic, verbs: ['read', 'send'], keyPrefix: `${user}/` }]
  })

export async function visit(given: Visit): Promise<Report> {
  const { url, appUrl, topic, user, privateKey } = given
  const ask = async (path: string) => (await fetch(appUrl + path)).text()
  let tokens = 0
  const token = () => {
    tokens++
    return privateKey === undefined ? ask(`/token/${user}`) : tokenFor(privateKey, given)
  }
  const kafka = new KafkaHttp({ url, token })

  const foreignStatus = await kafka.send(topic, { key: 'stranger/0', value: user }).then(
    () => 200,
    (error) => (error instanceof KafkaHttpError ? error.status : undefined)
  )
  const isSending = async () => (await ask(`/is-sending/${user}`)) === 'true'
  const [followed, sent] = await Promise.all([follow(kafka, given), send(kafka, given, isSending)])
  return { ...followed, sent, tokens, foreignStatus }
}

async function follow(kafka: KafkaHttp, { topic, partitions }: Visit) {
  const result = { seen: [] as Seen[], gaps: 0, reconnections: 0 }
  const ended = new Set<number>()
  for await (const event of kafka.follow(topic, { from: 'earliest', onRetry: () => result.reconnections++ })) {
    if (event.type === 'gap') result.gaps++
    if (event.type !== 'record' || ended.has(event.partition)) continue

    const { partition, offset, key, value } = event
    result.seen.push({ partition, offset, key, value })
    if (value === 'last' && ended.add(partition).size === partitions) break
  }
  return result
}

async function send(kafka: KafkaHttp, { topic, user }: Visit, isSending: () => Promise<boolean>) {
  const sent: Report['sent'] = []
  for (let count = 0; await isSending(); count++) {
    // The value looks like the end of an event and the start of another.
    const value = `${user} ${count} ü\n\nid: 0\ndata: {}`
    const outcome = await kafka.send(topic, { key: `${user}/${count % KEYS}`, value }).catch((error) => {
      if (error instanceof KafkaHttpError && error.records !== undefined) return error.records[0]
      throw error
    })
    sent.push({ ...outcome, value })
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
  }
  return sent
}

/** The worker. */
export default {
  async fetch(request: Request): Promise<Response> {
    return request.method === 'POST' ? Response.json(await visit((await request.json()) as Visit)) : new Response()
  }
}
