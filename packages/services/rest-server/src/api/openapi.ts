// The OpenAPI description of our own routes. It is also the list of the parameters that each route takes.
import { assert, VERSION } from '@odradek/base'
import { LIMIT, WAIT_MS } from './read.ts'
import { RECORDS_MAX } from './record-json.ts'

interface Operation {
  readonly operationId: string
  readonly summary: string
  readonly parameters: readonly { readonly name: string; readonly in: string }[]
  readonly requestBody?: object
  readonly responses: object
}

const ref = (name: string) => ({ $ref: `#/components/schemas/${name}` })
const listOf = (items: object) => ({ type: 'array', items })
const object = (properties: object, required: readonly string[] = Object.keys(properties)) => ({
  type: 'object',
  properties,
  required,
  additionalProperties: false
})
const json = (description: string, schema: object) => ({ description, content: { 'application/json': { schema } } })
const query = (name: string, description: string, schema: object = text) => ({ name, in: 'query', description, schema })
const range = ({ min, max, byDefault }: typeof LIMIT) => ({
  ...integer,
  minimum: min,
  maximum: max,
  default: byDefault
})

const unavailable = { ...listOf({ type: 'integer' }), description: 'The partitions whose leaders do not respond.' }
const text = { type: 'string' }
const integer = { type: 'integer' }
const textOrNull = { type: ['string', 'null'], description: 'UTF-8. Null differs from the empty string.' }
const base64 = { ...text, contentEncoding: 'base64', description: 'In place of the text, for any bytes.' }
const contents = { key: textOrNull, keyBase64: base64, value: textOrNull, valueBase64: base64 }

const schemas = {
  Header: object({ key: text, value: textOrNull, valueBase64: base64 }, ['key']),
  NewRecord: {
    oneOf: ['value', 'valueBase64', 'valueJson'].map((name) => ({ required: [name] })),
    not: { required: ['key', 'keyBase64'] },
    ...object(
      {
        ...contents,
        valueJson: { description: 'In place of value: any JSON, which is stored as text with every digit.' },
        headers: { oneOf: [listOf(ref('Header')), { type: 'object', additionalProperties: textOrNull }] },
        partition: integer,
        timestamp: integer
      },
      []
    )
  },
  Stored: object({ stored: { const: 'yes' }, partition: integer, offset: integer, timestamp: integer }),
  NotStored: object({ stored: { enum: ['no', 'unknown'] }, code: text, message: text }),
  Record: object(
    {
      type: { const: 'record' },
      partition: integer,
      offset: integer,
      timestamp: integer,
      ...contents,
      headers: listOf(ref('Header')),
      sendId: { ...text, description: 'The same for all copies of a record whose send was repeated.' }
    },
    ['type', 'partition', 'offset', 'timestamp', 'headers']
  ),
  Gap: object(
    {
      type: { const: 'gap' },
      reason: { enum: ['deleted', 'truncated', 'recreated', 'compacted', 'behind', 'unavailable'] },
      others: listOf(object({ partition: integer, from: integer, to: integer })),
      partition: integer,
      from: integer,
      to: integer
    },
    ['type', 'reason']
  ),
  Position: object({ type: { const: 'position' }, unavailable }, ['type']),
  End: object({ type: { const: 'end' }, status: integer, code: text, message: text }),
  Event: { oneOf: ['Record', 'Gap', 'Position', 'End'].map(ref) },
  Error: object(
    {
      code: text,
      message: text,
      records: listOf({ oneOf: [ref('Stored'), ref('NotStored')] }),
      stored: {
        const: 'no',
        description: "Distinguishes a send's status above 500 without records from a gateway's response."
      }
    },
    ['code', 'message']
  )
}

const failure = json('A refusal. A send has stored nothing, unless `records` says otherwise.', ref('Error'))
const topic = { name: 'topic', in: 'path', required: true, schema: text }
const sendId = {
  name: 'Idempotency-Key',
  in: 'header',
  description: 'An instance stores a repeated send with this id once. Content-Type can carry it as send-id instead.',
  schema: { ...text, minLength: 1, maxLength: 255 }
}
const reading = [
  topic,
  {
    name: 'Last-Event-ID',
    in: 'header',
    description: 'A cursor. It takes precedence over the parameter.',
    schema: text
  },
  query('token', 'A signed token, for an EventSource, which cannot send headers.'),
  query('cursor', 'Where to resume. It takes precedence over from.'),
  query('from', 'latest, earliest, or @ and a time in ms since 1970.', { ...text, default: 'latest' }),
  query('key', 'Only the records with this key.'),
  query('keyPrefix', 'Only the records whose key begins with this.'),
  query('partitions', "With key, maxReplay counts only the key's partition under the default partitioner.", {
    enum: ['all', 'key'],
    default: 'all'
  }),
  query(
    'maxReplay',
    'The maximum number of offsets to replay. Beyond it, and after any other gap, reading continues at the end.',
    {
      ...integer,
      minimum: 0
    }
  ),
  query('isolation', 'Whether open and aborted transactions are read.', {
    enum: ['read_committed', 'read_uncommitted'],
    default: 'read_committed'
  })
]

const paths: Readonly<Record<string, Readonly<Record<string, Operation>>>> = {
  '/api/topics/{topic}/records': {
    post: {
      operationId: 'send',
      summary: 'Stores a record, or a list of records in their order',
      parameters: [topic, sendId],
      requestBody: {
        ...json('A record or a list.', {
          oneOf: [ref('NewRecord'), object({ records: { ...listOf(ref('NewRecord')), maxItems: RECORDS_MAX } })]
        }),
        required: true
      },
      responses: {
        200: json('All records are stored.', { oneOf: [ref('Stored'), object({ records: listOf(ref('Stored')) })] }),
        422: json('The send id was already used with a different body.', ref('Error')),
        429: json('The caller has exceeded a limit. Retry-After gives the seconds to wait.', ref('Error')),
        default: failure
      }
    },
    get: {
      operationId: 'read',
      summary: 'Reads from a cursor, and waits if there is nothing',
      parameters: [
        ...reading,
        query('waitMs', 'How long to wait for a first record.', range(WAIT_MS)),
        query('limit', 'The maximum number of events in the response.', range(LIMIT))
      ],
      responses: {
        200: json(
          'Records and gaps, and the cursor after them. isAtEnd is false while the topic has more.',
          object(
            {
              events: listOf({ oneOf: [ref('Record'), ref('Gap')] }),
              cursor: text,
              isAtEnd: { type: 'boolean' },
              unavailable
            },
            ['events', 'cursor', 'isAtEnd']
          )
        ),
        default: failure
      }
    }
  },
  '/api/topics/{topic}/events': {
    get: {
      operationId: 'follow',
      summary: 'Follows a topic as server-sent events',
      parameters: reading,
      responses: {
        200: {
          description:
            'The data of each event is an Event, and its id a cursor. All but records are named after their type.',
          content: { 'text/event-stream': { schema: text } }
        },
        default: failure
      }
    }
  },
  '/api/openapi.json': {
    get: {
      operationId: 'describe',
      summary: 'This description',
      parameters: [],
      responses: { 200: json('OpenAPI 3.1.', { type: 'object' }), default: failure }
    }
  }
}

export const describeApi = (): object => ({
  openapi: '3.1.0',
  info: { title: 'Odradek: topics over HTTP', version: VERSION },
  security: [{}, { basic: [] }, { bearer: [] }],
  paths,
  components: {
    schemas,
    securitySchemes: { basic: { type: 'http', scheme: 'basic' }, bearer: { type: 'http', scheme: 'bearer' } }
  }
})

export function listParameters({ method, path }: { readonly method: string; readonly path: string }): string[] {
  const operation = paths[path]?.[method.toLowerCase()]
  assert(operation !== undefined, 'every route is described')
  return operation.parameters.filter((parameter) => parameter.in === 'query').map(({ name }) => name)
}
