// Writes the response for each record to a result topic or an error topic, like Confluent's HTTP sink.

import { Kafka, type Producer } from '@odradek/client'
import { ACCEPT_EXISTING, growing } from '@odradek/client/internal'
import { definePluginSettings, required, type Settings, setting, withPrefix } from '@odradek/connect'
import { countMachines } from '@odradek/placement'
import type { HttpResponse, World } from '@odradek/world'
import { type Definitions, refuse } from '../sink-class.ts'
import type { Item } from './dialect.ts'

const SERVERS = 'reporter.bootstrap.servers'
const SUFFIXES = { result: 'success', error: 'error' } as const
const FORMATS = ['json', 'string']
const REPLICAS = 3
/** Up to three escaped strings must fit in one record of the default maximum size. */
const TEXT_BYTES_MAX = 100_000

const reportSettings = definePluginSettings({
  [SERVERS]: {
    ...setting.listOrEmpty(),
    doc: 'The cluster that receives the responses, with reporter.admin.* and reporter.producer.*.'
  },
  'report.errors.as': {
    ...setting.oneOf(['error_string', 'http_response'], 'error_string'),
    doc: 'Whether the value of an error is a description or the body of the response.'
  }
})

/** These settings have the prefix `reporter.result.topic.` or `reporter.error.topic.`. */
const topicSettings = (suffix: string) =>
  definePluginSettings({
    name: { ...setting.string(), doc: `The topic; empty for none. Default: \${connector}-${suffix}.` },
    partitions: { ...setting.int(1, { min: 1 }), doc: 'The partition count of a new topic.' },
    'replication.factor': {
      ...setting.int(undefined, { min: 1 }),
      doc: 'The replication factor of a new topic; by default up to 3.'
    },
    'key.format': { ...setting.oneOf(FORMATS, 'json'), doc: 'Reports have no key.' },
    'value.format': {
      ...setting.oneOf(FORMATS, 'json'),
      doc: 'The format of report values. With json, the text is quoted.'
    }
  })

export const reportDefinitions: Definitions = {
  ...reportSettings.descriptions,
  ...Object.fromEntries(
    Object.entries(SUFFIXES).flatMap(([kind, suffix]) =>
      Object.entries(topicSettings(suffix).descriptions).map(([name, shown]) => [
        `reporter.${kind}.topic.${name}`,
        shown
      ])
    )
  )
}

export interface ReportTopic {
  readonly isForErrors: boolean
  readonly name: string
  readonly numPartitions: number
  /** 0 when it is not set. */
  readonly replicas: number
  readonly isJson: boolean
}

export function readReportTopics(settings: Settings): ReportTopic[] {
  return Object.entries(SUFFIXES).flatMap(([kind, suffix]) => {
    const prefix = `reporter.${kind}.topic.`
    const { get } = topicSettings(suffix)
    const template = get(settings, 'name', `${prefix}name`) ?? (SERVERS in settings ? `\${connector}-${suffix}` : '')
    if (template === '') return []
    required(settings, SERVERS)
    const name = template.replaceAll(`\${connector}`, settings.name ?? 'connector')
    if (!/^[\w.-]{1,249}$/.test(name)) refuse(`${prefix}name`, 'not the name of a topic')
    return {
      isForErrors: kind === 'error',
      name,
      numPartitions: get(settings, 'partitions', `${prefix}partitions`),
      replicas: get(settings, 'replication.factor', `${prefix}replication.factor`) ?? 0,
      isJson: get(settings, 'value.format', `${prefix}value.format`) === 'json'
    }
  })
}

export class Reports {
  readonly #kafka: Kafka
  readonly #producer: Producer
  readonly #topics: readonly ReportTopic[]
  readonly #describesErrors: boolean
  #failure: Error | undefined

  static async open(world: World, settings: Settings, topics: readonly ReportTopic[]): Promise<Reports> {
    const kafka = new Kafka({ brokers: settings[SERVERS], world })
    try {
      await createTopics(kafka, settings, topics)
      return new Reports(kafka, settings, topics)
    } catch (error) {
      await kafka.close()
      throw error
    }
  }

  private constructor(kafka: Kafka, settings: Settings, topics: readonly ReportTopic[]) {
    this.#kafka = kafka
    this.#producer = kafka.producer(clientSettings(settings, 'producer'))
    this.#topics = topics
    this.#describesErrors = reportSettings.get(settings, 'report.errors.as') === 'error_string'
  }

  /** Resolves once the report is in the producer's buffer. */
  async send({ record, target, body }: Item, response: HttpResponse): Promise<void> {
    const isError = response.status >= 300
    const topic = this.#topics.find(({ isForErrors }) => isForErrors === isError)
    if (topic === undefined) return
    const content = shorten(response.body)
    const url = Object.assign(new URL(target.url), { username: '', password: '' }).href
    const fields = {
      input_record_offset: record.offset,
      input_record_timestamp: record.timestamp,
      input_record_partition: record.partition,
      input_record_topic: record.originalTopic ?? record.topic,
      ...(isError && { response_content: content, status_code: response.status, payload: shorten(body), url })
    }
    const headers = Object.entries(fields).map(([key, value]) => ({ key, value: Buffer.from(String(value)) }))
    const text = isError && this.#describesErrors ? `${url} responds with HTTP ${response.status}: ${content}` : content
    if (this.#producer.isFull) await this.#producer.ready()
    this.#producer.send(topic.name, { value: topic.isJson ? JSON.stringify(text) : text, headers }, (cause) => {
      if (cause !== null)
        this.#failure ??= new Error(`a response was not written to ${topic.name}: ${cause.message}`, { cause })
    })
  }

  /** If any report was lost, this and all later calls reject, so that its record's offset is not committed. */
  async flush(): Promise<void> {
    await this.#producer.flush()
    if (this.#failure !== undefined) throw this.#failure
  }

  close(): Promise<void> {
    return this.#kafka.close()
  }
}

async function createTopics(kafka: Kafka, settings: Settings, topics: readonly ReportTopic[]): Promise<void> {
  await using admin = kafka.admin(clientSettings(settings, 'admin'))
  const existing = await admin.listTopics()
  for (const { name, numPartitions, replicas } of topics) {
    if (existing.has(name)) continue
    const replicationFactor = replicas || Math.min(REPLICAS, countMachines((await admin.describeCluster()).nodes))
    await admin.createTopics([{ name, numPartitions, replicationFactor, ...(!replicas && growing()) }], ACCEPT_EXISTING)
  }
}

/** Drops `config.providers`, with which a connector's author could read the worker's files. */
function clientSettings(settings: Settings, client: 'admin' | 'producer'): Settings {
  const own = Object.entries(withPrefix(settings, `reporter.${client}.`))
  return Object.fromEntries(own.filter(([name]) => !name.startsWith('config.providers')))
}

function shorten(text: string | Buffer): string {
  return Buffer.from(text).toString('utf8', 0, TEXT_BYTES_MAX)
}
