// The HTTP interface: JSON in and out, and events for new records. `openApi` describes it from the same table.
import type { OdradekError } from '@odradek/base'
import { aclOf, readAccess, removeUser, setPassword, setQuota } from './access.ts'
import { copyOf, placeOf, planReset, type RecordToSend, reset, sendRecord } from './actions.ts'
import { examineCluster, examineGroup } from './checkup/checkup.ts'
import { readBroker, readCluster } from './cluster.ts'
import { replay } from './dead-letters.ts'
import { causeOf, describeGroup, groupPartitions } from './groups.ts'
import { readSeries } from './history.ts'
import { type ConsoleRequest, HttpError, headerOf, wholeNumber } from './http.ts'
import { type Operation, openApi } from './openapi.ts'
import { readRebalances } from './rebalances.ts'
import { type LiveEvent, liveRecords, readRecord, readRecords } from './records.ts'
import type { Call } from './router.ts'
import { listOf, named } from './schemas.ts'
import { growTopic, listTopics, readersOf, readTopic } from './topics.ts'
import { abortHanging, listProducers, listTransactions } from './transactions.ts'

export interface ApiResult {
  readonly body?: unknown
  /** A stream instead of a body. */
  readonly events?: AsyncIterable<LiveEvent>
}

interface ApiRoute extends Operation {
  run(call: Call & { readonly fields: Fields }): ApiResult | Promise<ApiResult>
}

type Fields = Readonly<Record<string, unknown>>

const LIMIT = 50
const LIMIT_MAX = 500

const reading = {
  partition: 'only this partition',
  search: 'text to find in the key, the value or a header; or conditions, as key = o-1 and value.total > 3',
  committed: 'true: without the records of aborted and open transactions'
}
const recordFields = {
  key: 'text or null',
  keyBase64: 'bytes in place of key',
  value: 'text or null',
  valueBase64: 'bytes in place of value',
  headers: 'an object of strings',
  partition: 'a number (default: by key)'
}

const aclFields = {
  principal: 'User:alice',
  ...{ resourceType: 'TOPIC, GROUP, …', resourceName: 'a name or *', patternType: 'LITERAL or PREFIXED' },
  ...{ operation: 'READ, WRITE, …', permission: 'ALLOW or DENY', host: 'an address or *' }
}
const textOf =
  (fields: Fields) =>
  (name: string): string =>
    fields[name] === undefined || fields[name] === null ? '' : String(fields[name]).trim()

export const apiRoutes: readonly ApiRoute[] = [
  {
    method: 'GET',
    path: '/api/openapi.json',
    about: 'This description',
    answer: { type: 'object' },
    run: () => ({ body: openApi(apiRoutes) })
  },
  {
    method: 'GET',
    path: '/api/cluster',
    about: 'Brokers, counts, and problems',
    answer: named('Cluster'),
    run: async ({ clients }) => ({ body: await readCluster(clients, { isFresh: true }) })
  },
  {
    method: 'GET',
    path: '/api/brokers/{id}',
    about: 'Log directories and settings of a broker',
    answer: named('Broker'),
    run: async ({ clients, params }) => ({ body: await readBroker(clients, params.id) })
  },
  {
    method: 'GET',
    path: '/api/checkup',
    about: 'Everything that is wrong, with advice; takes some seconds',
    answer: named('Checkup'),
    run: async ({ clients }) => ({ body: await examineCluster(clients) })
  },
  {
    method: 'GET',
    path: '/api/history',
    about: 'Records written per second, lag or latency for the last day; one point per minute',
    answer: named('Series'),
    query: { topic: 'a topic (default: all)', group: 'a group, for its lag', kind: 'records, lag or latency (ms), for the whole cluster' },
    run: async ({ clients, query }) => {
      const [topic, group] = [query.get('topic') ?? undefined, query.get('group') ?? undefined]
      const kind = (['records', 'lag', 'latency'] as const).find(
        (one) => one === (group === undefined ? query.get('kind') || 'records' : 'lag')
      )
      if (kind === undefined) throw new HttpError(400, 'kind must be records, lag or latency')
      if (group === undefined && topic !== undefined && kind !== 'records') throw new HttpError(400, 'A topic has only the kind records')
      // All visitors share the samples, so the cluster is asked whether this one may see the group or the topic.
      if (group !== undefined) await describeGroup(clients.admin, group)
      else if (topic !== undefined) await clients.admin.describeTopics([topic])
      const found = await readSeries(clients, { kind, name: group ?? topic })
      if (found === undefined)
        throw new HttpError(
          404,
          'There is no history: it needs the permission DescribeConfigs on the cluster, and for Apache Kafka a console with credentials of its own'
        )
      return { body: found }
    }
  },
  {
    method: 'GET',
    path: '/api/topics',
    about: 'Topics by name, 50 a page',
    answer: named('TopicList'),
    query: { search: 'part of the name', page: 'from 1 on', internal: 'true: topics of Kafka itself too' },
    run: async ({ clients, query }) => ({ body: await listTopics(clients, { ...topicQueryOf(query), isFresh: true }) })
  },
  {
    method: 'POST',
    path: '/api/topics',
    about: 'Creates a topic',
    answer: named('CreatedTopic'),
    isCreation: true,
    fields: {
      name: 'text',
      partitions: "a number (default: the broker's)",
      replicas: "a number (default: the broker's)",
      configs: 'an object of settings'
    },
    run: async ({ clients, fields }) => {
      const { name, partitions, replicas, configs = {} } = fields
      if (typeof name !== 'string') throw new HttpError(400, 'name is the name of the topic')
      const [numPartitions, replicationFactor] = [countOf(partitions, 'partitions'), countOf(replicas, 'replicas')]
      await clients.admin.createTopics([{ name, numPartitions, replicationFactor, configs: textsOf(configs, 'configs') }])
      clients.catalog.forget()
      return { body: { name } }
    }
  },
  {
    method: 'GET',
    path: '/api/topics/{topic}',
    about: 'Partitions and settings of a topic',
    answer: named('Topic'),
    run: async ({ clients, params }) => ({ body: await readTopic(clients, params.topic) })
  },
  {
    method: 'DELETE',
    path: '/api/topics/{topic}',
    about: 'Deletes a topic and its records',
    run: async ({ clients, params }) => {
      await clients.admin.deleteTopics([params.topic])
      clients.catalog.forget()
      return {}
    }
  },
  {
    method: 'GET',
    path: '/api/topics/{topic}/records',
    about: 'Records from a position on; long keys and values are truncated',
    answer: named('RecordList'),
    query: { from: 'newest, oldest, an offset, or @TIME', ...reading, limit: `at most ${LIMIT_MAX}`, after: 'nextId of the previous page' },
    run: async ({ clients, params, query, request }) => ({
      body: await readRecords(clients, recordQueryOf(params.topic, query), request.signal)
    })
  },
  {
    method: 'POST',
    path: '/api/topics/{topic}/records',
    about: 'Sends a record',
    answer: named('SentRecord'),
    isCreation: true,
    fields: recordFields,
    run: async ({ clients, params, fields }) => {
      const record = recordOf(fields)
      return { body: await sendRecord(clients, params.topic, record) }
    }
  },
  {
    method: 'GET',
    path: '/api/topics/{topic}/records/{partition}/{offset}',
    about: 'One complete record',
    answer: named('Record'),
    run: async (call) => ({ body: await recordAt(call) })
  },
  {
    method: 'POST',
    path: '/api/topics/{topic}/records/{partition}/{offset}/copy',
    about: 'Sends the same key, value and headers once more',
    answer: named('SentRecord'),
    isCreation: true,
    fields: { to: 'the topic (default: the same)' },
    run: async (call) => {
      const { to = call.params.topic } = call.fields
      return { body: await sendRecord(call.clients, String(to), copyOf(await recordAt(call))) }
    }
  },
  {
    method: 'GET',
    path: '/api/topics/{topic}/live',
    about: 'Records as server-sent events, or over a WebSocket that also accepts records; Last-Event-ID continues where a client stopped',
    answer: listOf(named('Record')),
    isStream: true,
    query: { from: 'newest (default), oldest, an offset, or @TIME', ...reading, after: 'the id of an event, as Last-Event-ID' },
    run: async ({ clients, params, query, request }) => {
      const wanted = recordQueryOf(params.topic, query)
      const events = liveRecords(clients, { ...wanted, after: headerOf(request, 'last-event-id') ?? wanted.after }, request.signal)
      // The first event is awaited here, so that a missing topic gives an error response instead of a broken stream.
      const first = await events.next().catch((error) => {
        // A reconnecting browser gives up on any response that is not a stream, but retries when a stream ends.
        if (headerOf(request, 'last-event-id') === undefined || !isPassing(causeOf(error))) throw error
        return { done: true as const, value: undefined }
      })
      return { events: first.done === true ? events : joined(first.value, events) }
    }
  },
  {
    method: 'POST',
    path: '/api/topics/{topic}/records/{partition}/{offset}/replay',
    about: 'Sends a dead letter back to the topic that its headers name',
    answer: named('ReplayedRecord'),
    isCreation: true,
    run: async (call) => ({ body: await replay(call.clients, await recordAt(call), call.request.signal) })
  },
  {
    method: 'POST',
    path: '/api/topics/{topic}/settings',
    about: 'Changes a setting of a topic',
    fields: { name: 'as retention.ms', value: 'text; null returns to the default' },
    run: async ({ clients, params, fields }) => {
      const { name, value } = fields
      if (typeof name !== 'string' || value === undefined) throw new HttpError(400, 'A setting has a name and a value; null is the default')
      const op = value === null ? { name, op: 'DELETE' as const } : { name, value: String(value) }
      await clients.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: params.topic, ops: [op] }])
      return {}
    }
  },
  {
    method: 'POST',
    path: '/api/topics/{topic}/partitions',
    about: 'Adds partitions; keys then go to other partitions than before',
    fields: { count: 'the new number of partitions' },
    run: async ({ clients, params, fields }) => ({ body: await growTopic(clients, params.topic, textOf(fields)('count')) })
  },
  {
    method: 'GET',
    path: '/api/topics/{topic}/groups',
    about: 'The groups that have offsets in a topic, with their lag there',
    answer: listOf(named('Reader')),
    run: async ({ clients, params }) => ({ body: await readersOf(clients, params.topic) })
  },
  {
    method: 'GET',
    path: '/api/topics/{topic}/producers',
    about: 'Producers by partition, those with an open transaction first; at most 200',
    answer: listOf(named('Producer')),
    run: async ({ clients, params }) => ({ body: await listProducers(clients, params.topic) })
  },
  {
    method: 'DELETE',
    path: '/api/topics/{topic}/transactions/{partition}/{offset}',
    about: 'Aborts the transaction that begins at this offset, if no coordinator knows it',
    run: async (call) => ({ body: await abortHanging(call.clients, positionOf(call)) })
  },
  {
    method: 'POST',
    path: '/api/users/{user}',
    about: 'Sets the SCRAM password of a user',
    fields: { password: 'text' },
    run: async ({ clients, params, fields }) => ({
      body: await setPassword(clients, params.user, String(fields.password ?? ''))
    })
  },
  {
    method: 'DELETE',
    path: '/api/users/{user}',
    about: 'Removes the SCRAM passwords of a user',
    run: async ({ clients, params }) => ({ body: await removeUser(clients, params.user) })
  },
  {
    method: 'GET',
    path: '/api/access',
    about: 'ACLs, users with SCRAM passwords and quotas; a text with the reason replaces each list that the cluster refuses',
    answer: named('Access'),
    run: async ({ clients }) => ({ body: await readAccess(clients) })
  },
  {
    method: 'POST',
    path: '/api/acls',
    about: 'Adds an ACL',
    answer: named('Acl'),
    isCreation: true,
    fields: aclFields,
    run: async ({ clients, fields }) => {
      const acl = aclOf(textOf(fields))
      await clients.admin.createAcls([acl])
      return { body: acl }
    }
  },
  {
    method: 'DELETE',
    path: '/api/acls',
    about: 'Removes an ACL',
    fields: aclFields,
    run: async ({ clients, fields }) => {
      await clients.admin.deleteAcls([aclOf(textOf(fields))])
      return {}
    }
  },
  {
    method: 'POST',
    path: '/api/quotas',
    about: 'Sets a quota',
    fields: {
      entity: 'user=NAME, client-id=NAME; * is the default',
      name: 'as producer_byte_rate',
      value: 'a number; without one the quota is removed'
    },
    run: async ({ clients, fields }) => {
      const field = textOf(fields)
      await setQuota(clients, { entity: field('entity'), name: field('name'), value: field('value') })
      return {}
    }
  },
  {
    method: 'GET',
    path: '/api/transactions',
    about: 'Transactional ids, those with an open transaction first; at most 200',
    answer: named('TransactionList'),
    run: async ({ clients }) => ({ body: await listTransactions(clients) })
  },
  {
    method: 'DELETE',
    path: '/api/transactions/{id}',
    about: 'Aborts the open transaction of a transactional id, and fences its producer',
    run: async ({ clients, params }) => {
      await clients.admin.forceTerminateTransaction(params.id)
      return {}
    }
  },
  {
    method: 'GET',
    path: '/api/groups',
    about: 'Groups of every kind',
    answer: listOf(named('GroupListing')),
    run: async ({ clients }) => ({ body: await clients.admin.listGroups() })
  },
  {
    method: 'GET',
    path: '/api/groups/{group}',
    about: 'Members, offsets and lag of a group',
    answer: named('Group'),
    run: async ({ clients, params }) => {
      const group = await describeGroup(clients.admin, params.group)
      const { places: _, ...told } = group
      return { body: { ...told, partitions: await groupPartitions(clients.admin, group) } }
    }
  },
  {
    method: 'GET',
    path: '/api/groups/{group}/rebalances',
    about: 'The last 200 rebalances of a group with their causes',
    answer: named('Rebalances'),
    run: async ({ clients, params, request }) => ({ body: await readRebalances(clients, params.group, request.signal) })
  },
  {
    method: 'GET',
    path: '/api/groups/{group}/checkup',
    about: 'The reasons why a group stands still; takes some seconds',
    answer: listOf(named('Finding')),
    run: async ({ clients, params }) => ({ body: await examineGroup(clients, params.group) })
  },
  {
    method: 'DELETE',
    path: '/api/groups/{group}',
    about: 'Deletes a group without members',
    run: async ({ clients, params }) => {
      await clients.admin.deleteConsumerGroups([params.group])
      return {}
    }
  },
  {
    method: 'POST',
    path: '/api/groups/{group}/reset',
    about: 'Moves a group without members to another offset of a topic',
    answer: listOf(named('ResetTarget')),
    fields: { topic: 'text', to: 'start, end, an offset, or @TIME', isDryRun: 'true: only return the new offsets' },
    run: async ({ clients, params, fields }) => {
      const { topic = '', to = '', isDryRun = false } = fields
      if (typeof isDryRun !== 'boolean') throw new HttpError(400, 'isDryRun must be true or false, without quotes')
      const wanted = { group: params.group, topic: String(topic), to: String(to) }
      return { body: isDryRun ? await planReset(clients, wanted) : await reset(clients, wanted) }
    }
  }
]

/** True for temporary errors. */
const isPassing = ({ code, retriable }: OdradekError): boolean => retriable === true || code === 'REQUEST_TIMED_OUT'

/** Closes the consumer too when a reader stops after the first event. */
async function* joined(first: LiveEvent, rest: AsyncGenerator<LiveEvent>): AsyncGenerator<LiveEvent> {
  try {
    yield first
    yield* rest
  } finally {
    await rest.return(undefined)
  }
}

export const positionOf = ({ params }: Call) => ({
  topic: params.topic,
  partition: wholeNumber(params.partition, 'partition') ?? 0,
  offset: wholeNumber(params.offset, 'offset') ?? 0
})

export const recordAt = (call: Call) => readRecord(call.clients, positionOf(call), call.request.signal)

export const topicQueryOf = (query: URLSearchParams) => ({
  search: query.get('search') ?? '',
  page: wholeNumber(query.get('page'), 'page', { least: 1 }) ?? 1,
  isFresh: query.has('fresh'),
  hasInternal: ['true', 'on'].includes(query.get('internal') ?? '')
})

export const recordQueryOf = (topic: string, query: URLSearchParams) => ({
  topic,
  from: placeOf(query.get('from')),
  partition: wholeNumber(query.get('partition'), 'partition'),
  search: query.get('search') || undefined,
  isCommittedOnly: query.get('committed') === 'true',
  after: query.get('after') ?? undefined,
  limit: wholeNumber(query.get('limit'), 'limit', { least: 1, most: LIMIT_MAX }) ?? LIMIT
})

/** Unknown fields are refused, because a misspelt `isDryRun` or `permission` would reverse the meaning of a request. */
export function fieldsOf({ fields: known }: ApiRoute, { headers, body }: ConsoleRequest): Fields {
  if (known === undefined || body === '') return {}
  if (!String(headers['content-type']).startsWith('application/json'))
    throw new HttpError(415, 'The body is JSON: send content-type: application/json')
  let fields: unknown
  try {
    fields = JSON.parse(body.replace(/^\ufeff/, ''))
  } catch (error) {
    throw new HttpError(400, `The body is not JSON: ${(error as Error).message}`)
  }
  if (typeof fields !== 'object' || fields === null || Array.isArray(fields)) throw new HttpError(400, 'The body must be an object')
  const unknown = Object.keys(fields).find((name) => !Object.hasOwn(known, name))
  if (unknown !== undefined) throw new HttpError(400, `This request has no field ${unknown}: it has ${Object.keys(known).join(', ')}`)
  return fields as Fields
}

function countOf(value: unknown, name: string): number | undefined {
  return value === undefined || value === null ? undefined : wholeNumber(String(value), name, { least: 1 })
}

function textsOf(value: unknown, name: string): Record<string, string> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw new HttpError(400, `${name} must be an object of strings`)
  return Object.fromEntries(
    Object.entries(value).map(([key, text]) => {
      if (typeof text === 'object') throw new HttpError(400, `${name}.${key} must be a string`)
      return [key, String(text)]
    })
  )
}

function recordOf(fields: Fields): RecordToSend {
  const value = bytesOf(fields, 'value')
  if (value === undefined) throw new HttpError(400, 'The record has no value; a tombstone is "value": null')
  const headers = Object.entries(textsOf(fields.headers ?? {}, 'headers')).map(([key, text]) => ({ key, value: text }))
  const partition = fields.partition === undefined ? undefined : wholeNumber(String(fields.partition), 'partition')
  return { key: bytesOf(fields, 'key') ?? null, value, headers, partition }
}

function bytesOf(fields: Fields, name: string): string | Buffer | null | undefined {
  const [text, encoded] = [fields[name], fields[`${name}Base64`]]
  if (encoded !== undefined) {
    if (text !== undefined) throw new HttpError(400, `The record has both ${name} and ${name}Base64`)
    if (typeof encoded !== 'string' || !/^[\w+/-]*={0,2}$/.test(encoded)) throw new HttpError(400, `${name}Base64 is not base64`)
    return Buffer.from(encoded, 'base64')
  }
  if (text === undefined || text === null || typeof text === 'string') return text
  // Large numbers would lose digits in JavaScript.
  throw new HttpError(400, `${name} must be a string or null: put JSON in quotes`)
}
