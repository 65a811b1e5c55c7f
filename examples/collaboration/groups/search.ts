// The search indexer writes each batch of messages with one request. A message that Elasticsearch keeps rejecting
// becomes a dead letter, which can be replayed to this group alone.
import { backoff, type Consumer, type ConsumerRecord, type Kafka } from 'odradek'
import { type Message, messages, parseMessage } from '../messages.ts'
import { requestJson } from '../servers/connect.ts'
import type { LocalServer } from '../servers/local-server.ts'
import type { Reader } from './group.ts'

const WITHOUT_INDEX = 'ignore_unavailable=true'
const DEAD_LETTERS = 'messages.failed'

export async function search(kafka: Kafka, { url }: Pick<LocalServer, 'url'>): Promise<Reader> {
  // Without a mapping, a first text that looks like a date would make all texts dates.
  const mappings = { dynamic: false, properties: { text: { type: 'text' } } }
  const createIndex = () => requestJson<void>('PUT', `${url}/messages`, { mappings })
  const setReadOnly = (isReadOnly: boolean) =>
    requestJson<void>('PUT', `${url}/messages/_settings`, { 'index.blocks.write': isReadOnly })
  await createIndex()
  await using admin = kafka.admin()
  await admin.createTopics([DEAD_LETTERS], { ifNotExists: true })

  let consumer: Consumer | undefined
  return {
    start: async () => {
      consumer = kafka.consumer({ groupId: 'search', autoCommitIntervalMs: 300 })
      const options = { retry: backoff(2), deadLetter: DEAD_LETTERS }
      void consumer.runBatch(messages.name, (records) => index(url, records), options)
      await consumer.ready()
    },
    stop: async () => consumer?.close(),
    break: () => setReadOnly(true),
    replay: async () => {
      await setReadOnly(false)
      await kafka.replayDeadLetters(DEAD_LETTERS, { groupId: 'search' })
    },
    forget: () => requestJson('DELETE', `${url}/messages?${WITHOUT_INDEX}`).then(createIndex),
    results: async () => (await requestJson<{ count: number }>('GET', `${url}/messages/_count?${WITHOUT_INDEX}`)).count
  }
}

async function index(url: string, records: ConsumerRecord[]): Promise<void> {
  const lines = records.flatMap((record) => {
    const message = parseMessage(record.rawValue)
    return message === undefined ? [] : [{ index: { _id: documentId(record) } }, message]
  })
  if (lines.length === 0) return

  const response = await fetch(`${url}/messages/_bulk`, {
    method: 'POST',
    headers: { 'content-type': 'application/x-ndjson' },
    body: lines.map((line) => `${JSON.stringify(line)}\n`).join(''),
    signal: AbortSignal.timeout(90_000)
  })
  const text = await response.text()
  if (!response.ok || JSON.parse(text).errors) throw new Error(`Elasticsearch rejected a write: ${text.slice(0, 300)}`)
}

/** A message that is handled again, or replayed, overwrites its own document. */
function documentId(record: ConsumerRecord): string {
  const partition = record.header('retry.original.partition') ?? record.partition
  return `${partition}-${record.header('retry.original.offset') ?? record.offset}`
}

export async function find({ url }: LocalServer, text: string): Promise<Message[]> {
  const query = { match_bool_prefix: { text: { query: text, operator: 'and' } } }
  const { hits } = await requestJson<{ hits: { hits: { _source: Message }[] } }>(
    'POST',
    `${url}/messages/_search?${WITHOUT_INDEX}`,
    {
      query
    }
  )
  return hits.hits.map(({ _source }) => _source)
}
