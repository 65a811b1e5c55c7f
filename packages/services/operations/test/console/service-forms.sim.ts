// What the forms of the console ask of a schema registry and of a Connect worker.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Clients, SchemaSource } from '@odradek/operations'
import { partial } from '@odradek/testkit/partial'
import { submit } from '../support/console.ts'
import { assertChanges, attempt, Shop } from '../support/shop.ts'

/** Gives a console its other services. They note each change that they are asked for in `asked`. */
type Services = (clients: Clients, asked: string[]) => Partial<Clients>

/** A registry whose subjects have the versions 1 and 2, and which finds every new schema incompatible. */
const withRegistry =
  (own: Partial<SchemaSource> = {}, isRegistryShared = false): Services =>
  (_, asked) => {
    const registry = partial<SchemaSource>({
      register: async (subject, schema) => asked.push(`register ${subject} ${JSON.stringify(schema)}`),
      deleteSubject: async (subject) => asked.push(`delete ${subject}`),
      deleteVersion: async (subject, version) => asked.push(`delete ${subject} ${version}`),
      setCompatibilityLevel: async (subject, { level }) => void asked.push(`level ${subject} ${level}`),
      versions: async () => [1, 2],
      lookup: async () => partial({ version: 3 }),
      getVersion: async () => partial({ version: 2, schemaType: 'AVRO', schema: '"int"', references: [] }),
      compatibilityLevel: async () => 'FULL',
      checkCompatibility: async () => ({ isCompatible: false, messages: [] }),
      ...own
    })
    return { schemaRegistry: async () => registry, isRegistryShared }
  }

const failing = (status: number) => () => Promise.reject({ status })
const REGISTRY = withRegistry()

/** A worker with the connector `c`, which finds an error in the setting `bad`. */
const WORKER: Services = ({ world }, asked) => {
  const connectUrl = 'http://worker.test'
  const config = { name: 'c', 'db.password': 'hush', blank: '' }
  const request: Clients['world']['network']['request'] = async ({ method, url, body = '' }) => {
    if (method !== 'GET' && !url.endsWith('/validate'))
      asked.push(`${method} ${url.replace(connectUrl, '')} ${body}`.trim())
    const configs = String(body).includes('bad') ? [{ value: { name: 'bad', errors: ['wrong beside hush'] } }] : []
    return {
      status: 200,
      headers: {},
      body: Buffer.from(JSON.stringify({ name: 'c', config, connector: {}, tasks: [], configs }))
    }
  }
  return { connectUrl, world: { ...world, network: { ...world.network, request } } }
}

const FORMS: [line: string, services: Services, response: RegExp, ...asked: string[]][] = [
  [
    '/new-schema subject=s&schemaType=JSON&schema=x&references=n=t:2&confirmed',
    REGISTRY,
    /^303/,
    'register s {"schemaType":"JSON","schema":"x","references":[{"name":"n","subject":"t","version":2}]}'
  ],
  ['/schemas/s/delete confirmed', REGISTRY, /^303/, 'delete s'],
  ['/schemas/s/delete version=2&confirmed', REGISTRY, /^303/, 'delete s 2'],
  ['/schemas/s/level level=NONE', REGISTRY, /^303/, 'level s NONE'],
  ['/new-schema subject=s', REGISTRY, /^200.*not compatible/s],
  ['/new-schema subject=s', withRegistry({ getVersion: failing(404) }), /^200.*not valid/s],
  ['/new-schema subject=s', withRegistry({ getVersion: failing(403) }), /^403/],
  ['/new-schema subject=s&confirmed', withRegistry({ register: failing(409) }), /^200.*not compatible/s],
  ['/new-schema subject=s&confirmed', withRegistry({ register: failing(401) }), /^403/],
  ['/new-schema subject=s&confirmed', withRegistry({}, true), /^403/],
  ['/new-schema subject=s&references=x&confirmed', REGISTRY, /^400/],
  ['/new-schema confirmed', REGISTRY, /^400/],
  ['/schemas/s/delete', REGISTRY, /^200/],
  ['/schemas/s/delete confirmed', withRegistry({ versions: failing(404) }), /^404/],
  ['/schemas/s/delete confirmed', withRegistry({ deleteSubject: failing(403) }), /^403/],
  ['/schemas/s/delete version=2&confirmed', withRegistry({ deleteVersion: failing(403) }), /^403/],
  ['/schemas/s/level level=NONE', withRegistry({ setCompatibilityLevel: failing(403) }), /^403/],
  ['GET /schemas', withRegistry({ subjects: async () => ['gone'], getVersion: failing(404) }, true), /^200/],
  [
    '/connectors name=c&unset=&further+settings=a=1',
    WORKER,
    /^303/,
    'POST /connectors {"name":"c","config":{"name":"c","a":"1"}}'
  ],
  [
    '/connectors/c name=c&db.password=(unchanged)&blank=',
    WORKER,
    /^303/,
    'PUT /connectors/c/config {"name":"c","db.password":"hush","blank":""}'
  ],
  ['/connectors/c name=c&db.password=new', WORKER, /^303/, 'PUT /connectors/c/config {"name":"c","db.password":"new"}'],
  ['/connectors/c/delete', WORKER, /^303/, 'DELETE /connectors/c'],
  ['/connectors/c/restart', WORKER, /^303/, 'POST /connectors/c/restart?includeTasks=true'],
  ['/connectors/c%3Fd/delete', WORKER, /^303/, 'DELETE /connectors/c%3Fd'],
  ['/connectors/c/pause', WORKER, /^303/, 'PUT /connectors/c/pause'],
  ['/connectors/c name=c&db.password=(unchanged)&bad=1', WORKER, /^(?!.*hush).*Nothing was saved/s],
  ['/connectors a=1', WORKER, /^400/],
  ['/connectors name=c&further+settings=a', WORKER, /^400/]
]

for (const [line, services, response, ...expected] of FORMS) {
  test(`asks for ${expected.length} changes, and responds ${response}: ${line}`, async () => {
    const asked: string[] = []
    const { text } = await attempt(submit(line, (clients) => services(clients, asked)))
    assert.match(text, response)
    assert.deepEqual(asked, expected)
  })
}

test('an edited record is written with the latest schema of its subject, or not at all', async () => {
  const ofSchema1 = (text: string) => `\0\0\0\0\x01${text}`
  const shop = await Shop.open([(own) => own.send('orders', [{ key: ofSchema1('7'), value: ofSchema1('8') }])])
  const schemas = (): Partial<Clients> => ({
    decoder: async (bytes) => ({ format: 'Avro, schema 1', text: String(bytes.subarray(5)) }),
    findEncoder: async (subject) =>
      subject === 'orders-value' ? (text) => Buffer.from(`schema2(${JSON.parse(text)})`) : undefined
  })
  const edit = '/topics/orders/records/0/10/edit key=7'

  for (const [line, response, ...changes] of [
    [`${edit}&value=9`, /^303/, `record orders-0 ${ofSchema1('7')}=schema2(9)`],
    [`${edit}&tombstone&to=dead`, /^303/, `record dead-0 ${ofSchema1('7')}=null`],
    [`${edit}&value=9&plain`, /^303/, 'record orders-0 7=9'],
    [
      '/topics/orders/records key=k&value=9&headers=__value_schema_id:1%0A__key_schema_id:1',
      /^303/,
      'record orders-0 k=schema2(9) __key_schema_id:1'
    ],
    ['/topics/orders/records value={', /^400.*cannot be encoded with the schema/s],
    [`${edit}&value=9&to=dead`, /^400.*no subject dead-value/s]
  ] as const) {
    const outcome = await shop.watch(submit(line, schemas))
    assert.match(outcome.text, response, line)
    assertChanges(outcome, changes)
  }
})
