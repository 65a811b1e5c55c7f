// The decisions of the routes.
import assert from 'node:assert/strict'
import type { Rights } from '../src/index.ts'
import { Jobs } from '../src/jobs.ts'
import { schemaKey, scopeKey } from '../src/records.ts'
import { type SchemasTopic, scenario } from './simulated.ts'
import { call, expect, int, record, type Step } from './support.ts'

const [INT, LONG, STRING] = ['int', 'long', 'string'].map((type) => ({ schema: `"${type}"` }))
const INNER = { schema: record([int('a')]) }
const outer = (subject: string, version = 1) => ({
  schema: record([{ name: 'r', type: 'R' }], 'Outer'),
  references: [{ name: 'R', subject, version }]
})
const post = (subject: string, body: object, expected: unknown = /"id"/): Step => [
  `POST /subjects/${subject}/versions`,
  expected,
  body
]
const mode = (scope: string, mode: string): Step => [`PUT /mode/${scope}`, { mode }, { mode }]
const config = (scope: string, body: object): Step => [`PUT /config/${scope}`, body, body]

/** `stored` are first versions that another registry has written. */
async function open(topic: SchemasTopic, steps: Step[], stored: Record<string, object> = {}) {
  const records = Object.entries(stored).map(([subject, content], at) => ({
    key: schemaKey({ subject, version: 1 }),
    value: { subject, version: 1, id: at + 1, ...content }
  }))
  if (records.length > 0) await topic.append(...records)

  const registry = topic.open()
  await expect(registry, steps)

  const unchangedBy = async (others: Step[]) => {
    const count = await topic.recordCount()
    await expect(registry, others)
    assert.equal(await topic.recordCount(), count, 'nothing is written')
  }
  return { topic, registry, unchangedBy }
}

scenario('a read-only registry finds known schemas and refuses each change but that of its mode', async (newTopic) => {
  for (const modes of [
    [mode(':.c:', 'READONLY')],
    [mode(':.__GLOBAL:', 'READONLY')],
    [mode(':.c:s', 'READWRITE'), mode('', 'READONLY_OVERRIDE')]
  ]) {
    const { registry, unchangedBy } = await open(newTopic(), [
      post(':.c:s', INT),
      config(':.c:s', { normalize: true }),
      ...modes
    ])
    const deletions = ['subjects/:.c:s', 'subjects/:.c:s/versions/1', 'config/:.c:s', 'contexts/.c']
    await unchangedBy([
      post(':.c:s', INT, { id: 1 }),
      post(':.c:s', LONG, 42205),
      ['PUT /config/:.c:s', 42205, {}],
      ...deletions.map((path): Step => [`DELETE /${path}`, 42205])
    ])
    await expect(registry, [
      ...modes.map(([line, old]): Step => [line.replace('PUT', 'DELETE'), old]),
      post(':.c:s', LONG)
    ])
  }
  const { topic, unchangedBy } = await open(newTopic(), [mode('', 'READONLY'), mode('s', 'READWRITE'), post('s', INT)])
  await topic.append({ key: scopeKey('MODE', 's'), value: { mode: 'FORWARD' } })
  await unchangedBy([post('s', LONG, 42205)])
  await expect(topic.open({ canChangeMode: false }), [
    ['GET /mode', { mode: 'READONLY' }],
    ['DELETE /mode', 42205],
    post(':.c:s', INT)
  ])
})

scenario('look-ups, checks and refused requests write nothing', async (newTopic) => {
  const { unchangedBy } = await open(newTopic(), [post('s', INT)])
  const subjects = ['__GLOBAL', '*', ':.c:', ':.a%20b:s', 'x'.repeat(1025)]
  const bodies = [
    { id: 2 ** 31 },
    { id: -2 },
    { deleted: true },
    { schemaTagsToAdd: [{}] },
    { metadata: { tags: { a: 1 } } }
  ]
  await unchangedBy([
    ['POST /compatibility/subjects/s/versions/latest', { is_compatible: true }, LONG],
    ['POST /compatibility/subjects/new/versions/latest', { is_compatible: true }, LONG],
    ['POST /subjects/s/versions?format=other', 400, LONG],
    ['POST /subjects/new', 40401, INT],
    ...subjects.map((subject) => post(subject, INT, 42208)),
    ...bodies.map((more) => post('s', { ...LONG, ...more }, 42201)),
    ...['name', 'subject', 'version'].map((name) =>
      post('t', { ...INT, references: [{ ...outer('s').references[0], [name]: null }] }, /A reference needs/)
    ),
    ['PUT /config/*', 42208, {}],
    ['PUT /config', 422, { validateFields: true }],
    ['PUT /config', 422, []],
    ['PUT /mode/*', 42208, { mode: 'READONLY' }],
    ['DELETE /config/s', 40401],
    ['DELETE /mode/s', 40401],
    ['GET /mode/s', 40409],
    ['GET /mode/s?defaultToGlobal=true&force=false', { mode: 'READWRITE' }],
    ['GET /config/s?defaultToGlobal=true', { compatibilityLevel: 'BACKWARD' }],
    ['DELETE /subjects/new', 40401],
    ['DELETE /subjects/s/versions/2', 40402],
    ...['1.0', '2147483648'].map((name): Step => [`DELETE /subjects/s/versions/${name}`, 42202]),
    ...['offset=x', 'limit=x'].map((query): Step => [`GET /subjects?${query}`, 400]),
    ['GET /schemas/guids/0', 40403],
    ['GET /schemas/ids/1.0', 40403],
    ['GET /subjects/s/metadata?key=a&value=b', 40403],
    ['DELETE /contexts/.none', /null$/]
  ])
})

scenario(
  'soft-deleted versions are shown only on request, and a new schema is not compared with them',
  async (newTopic) => {
    await open(newTopic(), [
      post('s', INT),
      post('s', LONG),
      post('t', LONG),
      ['DELETE /subjects/s/versions/-1', 2],
      ['GET /subjects/s/versions/2', 40402],
      ['GET /subjects/s/versions/2?deleted=true', { deleted: true }],
      ['POST /subjects/s', 40403, LONG],
      ['POST /subjects/s?deleted=true', { version: 2 }, LONG],
      ['POST /compatibility/subjects/s/versions', { is_compatible: true }, INT],
      ['GET /subjects/s/metadata', { version: 1 }],
      ['GET /subjects/s/versions?deletedOnly=true', [2]],
      ['GET /subjects/s/versions?deleted=true&deletedAsNegative=true', [1, -2]],
      ['GET /schemas/ids/2/subjects', ['t']],
      ['GET /schemas/ids/2/subjects?deleted=true', ['s', 't']],
      ['GET /schemas?subjectPrefix=s', /: \[\{[^{]*"version":1[^{]*$/],
      ['GET /schemas?subjectPrefix=s&deleted=true&latestOnly=true', /: \[\{[^{]*"version":2[^{]*$/],
      ['DELETE /subjects/s/versions/latest', 1],
      ['GET /subjects?deletedOnly=true', ['s']],
      ['GET /subjects?deleted=true&offset=1&limit=1', ['t']],
      ['DELETE /subjects/s/versions/latest?permanent=true', 2],
      post('s', STRING, { id: 3, version: 2 }),
      ['DELETE /subjects/s', [2]],
      ['GET /subjects/s/versions?deleted=true', [1, 2]]
    ])
  }
)

scenario(
  'the config and the mode of a subject end with its last version, and a context only when it is empty',
  async (newTopic) => {
    await open(newTopic(), [
      post(':.c:s', INT),
      mode(':.c:s', 'READWRITE'),
      ['DELETE /subjects/:.c:s', [1]],
      ['GET /mode/:.c:s', { mode: 'READWRITE' }],
      ['DELETE /subjects/:.c:s/versions/1?permanent=true', 1],
      ['GET /mode/:.c:s', 40409],
      ['GET /contexts', ['.', '.c']],
      ['DELETE /contexts/.', 42211],
      ['DELETE /contexts/.c', /null$/],
      ['GET /contexts', ['.']],
      config('', { compatibility: 'NONE' }),
      ['DELETE /config', { compatibilityLevel: 'NONE' }],
      ['DELETE /config', { compatibilityLevel: 'BACKWARD' }],
      post('s', LONG, { id: 1 }),
      post(':.c:s', LONG, { id: 2 }),
      ['GET /schemas/ids/1?subject=:.c:s', 40403],
      ['GET /schemas/ids/2', 40403],
      ['GET /contexts/.c/subjects', [':.c:s']]
    ])
  }
)

scenario(
  'an import begins without the soft-deleted versions of its scope, keeps all by force, and checks no compatibility',
  async (newTopic) => {
    await open(newTopic(), [
      ...['s', 't', 'u'].flatMap((subject): Step[] => [post(subject, INT), [`DELETE /subjects/${subject}`, [1]]]),
      mode('s', 'IMPORT'),
      mode('t?force=true', 'IMPORT'),
      mode('t', 'IMPORT'),
      ['GET /subjects?deleted=true', ['t', 'u']],
      post('s', LONG, 42205),
      post('s', { ...LONG, id: 8, version: 5, metadata: { properties: { a: 'b' } } }),
      post('s', { ...STRING, id: 5, version: 2 }, /^(?!.*metadata).*"id":5/),
      post('s', { ...STRING, id: 6 }, { id: 6, version: 6 }),
      post('s', { ...STRING, id: 6, version: 7 }),
      ['DELETE /subjects/s/versions/7', 7],
      post('s', { ...STRING, id: 6, version: 3 }),
      ['GET /subjects/s/versions?deleted=true', [2, 3, 5, 6, 7]],
      post('t', { ...LONG, id: 8 }, 42205),
      post('v', INNER, { id: 9 }),
      post('s', { ...INT, id: 2 ** 31 - 1, version: 2 ** 31 - 1 }),
      post('s', { ...INT, id: 1 }, /exhausted/),
      post('w', LONG, /exhausted/)
    ])
  }
)

scenario('each level compares its directions with the latest version or with all, within a group', async (newTopic) => {
  const [a, optional, none] = [[int('a')], [int('a', { default: 0 })], []].map((fields) => ({ schema: record(fields) }))
  const histories = [
    [INT, LONG],
    [LONG, INT],
    [none, optional, a],
    [a, optional, none]
  ]
  const { registry } = await open(
    newTopic(),
    histories.flatMap((all, at) => all.slice(0, -1).map((each) => post(`s${at}`, each)))
  )
  for (const [compatibility, verdicts] of Object.entries({
    NONE: 'yyyy',
    BACKWARD: 'ynyy',
    BACKWARD_TRANSITIVE: 'ynny',
    FORWARD: 'nyyy',
    FORWARD_TRANSITIVE: 'nyyn',
    FULL: 'nnyy',
    FULL_TRANSITIVE: 'nnnn'
  }))
    await expect(registry, [
      config('', { compatibility }),
      ...histories.map(
        (all, at): Step => [
          `POST /compatibility/subjects/s${at}/versions`,
          { is_compatible: verdicts[at] === 'y' },
          all.at(-1)
        ]
      )
    ])
  const major = (major: string) => ({ metadata: { properties: { major } } })
  await expect(registry, [
    ['POST /compatibility/subjects/s2/versions/1', { is_compatible: false }, a],
    ['POST /compatibility/subjects/s2/versions/latest', { is_compatible: true }, a],
    config('g', { compatibility: 'BACKWARD', compatibilityGroup: 'major' }),
    post('g', { ...INT, ...major('1') }),
    post('g', { ...STRING, ...major('2') }),
    post('g', LONG, 40901),
    post('g', { ...LONG, ...major('1') })
  ])
})

scenario(
  'metadata and rules lie between the defaults and the overrides, and pass to the next version',
  async (newTopic) => {
    const rule = (name: string, expr: string) => ({ name, expr, disabled: false })
    const properties = { a: 'default', b: 'own', c: 'override' }
    const ruleSet = { domainRules: Object.entries(properties).map(([name, from]) => rule(name, from)) }
    const layer = (names: string[], from: string) => ({
      metadata: { properties: Object.fromEntries(names.map((name) => [name, from])), sensitive: [names[0]] },
      ruleSet: { domainRules: names.map((name) => rule(name, from)) }
    })
    const [low, own, high] = [layer(['a', 'b'], 'default'), layer(['b', 'c'], 'own'), layer(['c'], 'override')]
    const merged = { ruleSet, metadata: { properties, sensitive: ['a', 'b', 'c'] } }
    await open(newTopic(), [
      config('s', {
        defaultMetadata: low.metadata,
        defaultRuleSet: low.ruleSet,
        overrideMetadata: high.metadata,
        overrideRuleSet: high.ruleSet
      }),
      post('s', { ...INT, ...own }, merged),
      post('s', LONG, { ...merged, id: 2 }),
      post('s', { ruleSet: low.ruleSet }, { ...LONG, id: 3 }),
      post('t', { ...INT, version: 1 }),
      post('t', LONG, { metadata: { properties: { 'confluent:version': '2' } } }),
      post('t', INT, { version: 1 })
    ])
  }
)

scenario(
  'a reference pins the latest version, is in the context of its schema, and holds its target until it is gone',
  async (newTopic) => {
    await open(newTopic(), [
      post(':.c:r', outer('r', -1), 42201),
      post(':.c:r', INNER),
      post(':.c:r', { schema: record([]) }),
      post('u', outer('r'), 42201),
      post(':.c:u', { ...outer('r'), schemaType: 'JSON', schema: '{}' }, /r is AVRO/),
      post(':.c:u', outer('r', -1), outer('r', 2)),
      ['GET /subjects/:.c:r/versions/2/referencedby', [3]],
      ['DELETE /subjects/:.c:r/versions/2', 42206],
      ['DELETE /subjects/:.c:u', [1]],
      ['GET /subjects/:.c:r/versions/2/referencedby', []],
      ['DELETE /subjects/:.c:r', [1, 2]],
      ['GET /subjects/:.c:r/versions/2/referencedby?deleted=true', [3]],
      ['PUT /mode/:.c:r', 42206, { mode: 'IMPORT' }],
      mode(':.c:', 'IMPORT'),
      ['GET /subjects?deleted=true', []]
    ])
  }
)

scenario('references have limits of depth and number, and a shared one counts once', async (newTopic) => {
  const using = (...subjects: string[]) => ({
    ...INT,
    references: subjects.map((subject, at) => ({ name: `n${at}`, subject, version: 1 }))
  })
  const chain = Array.from({ length: 101 }, (_, at) => [`c${at}`, at === 0 ? INT : using(`c${at - 1}`, `c${at - 1}`)])
  await open(
    newTopic(),
    [
      post('s', using('c99')),
      post('t', using('c100'), /too many, too deep or too large/),
      post('t', using(...Array(1001).fill('c0')), /too many, too deep or too large/),
      post('t', using(...Array(801).fill('large')), /too many, too deep or too large/)
    ],
    { ...Object.fromEntries(chain), large: { schema: INT.schema.padEnd(10_000) } }
  )
})

scenario(
  'a stored text that cannot be parsed is found as it is, and nothing counts as compatible with it',
  async (newTopic) => {
    const unknown = { schema: '{"type":"future"}' }
    await open(
      newTopic(),
      [
        post('s', unknown, { id: 1 }),
        ['POST /subjects/s', 42201, { schema: '?' }],
        post('t', unknown, 42201),
        post('s', INT, /40901.*NOT_COMPARABLE/)
      ],
      { s: unknown }
    )
  }
)

scenario(
  'two spellings are one schema only when they are normalized, on request or by the config',
  async (newTopic) => {
    const [first, second] = [
      { x: 1, y: 2 },
      { y: 2, x: 1 }
    ].map((more) => ({ schema: record([int('a', more)]) }))
    await open(newTopic(), [
      post('s', second),
      ['POST /subjects/s', 40403, first],
      ['POST /subjects/s?normalize=true', { id: 1 }, first],
      ['POST /subjects/s', 40403, first],
      ['POST /subjects/u/versions?normalize=true', first, second],
      config('', { normalize: true }),
      post('s', first, { id: 1 }),
      post('t', second, first)
    ])
  }
)

scenario(
  'each route needs its own permission and no other, and lists omit what the user may not describe',
  async (newTopic) => {
    const { registry, topic } = await open(newTopic(), [
      post('t-key', INNER),
      post('secret', INNER),
      post('user', outer('t-key'))
    ])
    const send = (line: string, rights: Rights, body: object = INNER) => {
      const [method, url] = line.split(' ')
      return registry.handle({ method, url, headers: {}, body: JSON.stringify(body) }, rights)
    }
    const reader: Rights = (_, topic) => topic === 't'
    for (const path of ['subjects', 'schemas', 'schemas/ids/1?subject=secret', 'schemas/ids/1/versions'])
      assert.match((await send(`GET /${path}`, reader)).body, /^(?!.*(secret|user)).*t-key/)
    assert.equal((await send('GET /subjects/t-key/versions/1/referencedby', reader)).body, '[]')
    const { guid } = await call(registry, 'GET /schemas/ids/2')
    const reads = ['metadata', 'versions', 'versions/1/schema', 'versions/1/referencedby', 'versions/9']
    const rows: [needed: string, line: string, body?: object][] = [
      ...reads.map((path): [string, string] => ['DESCRIBE secret', `GET /subjects/secret/${path}`]),
      ['DESCRIBE user', `GET /schemas/guids/${guid}/ids`],
      ['DESCRIBE t', 'POST /compatibility/subjects/t-key/versions'],
      ['DESCRIBE t', 'POST /subjects/t-key'],
      ['DESCRIBE t', 'GET /mode/t-key'],
      ['WRITE t', 'POST /contexts/.c/subjects/t-key/versions'],
      ['WRITE t', 'POST /subjects/t-key/versions'],
      ['ALTER_CONFIGS t', 'PUT /mode/t-key', { mode: 'READONLY' }],
      ['ALTER_CONFIGS t', 'DELETE /mode/t-key'],
      ['ALTER_CONFIGS t', 'DELETE /config/t-key'],
      ['ALTER_CONFIGS cluster', 'DELETE /mode'],
      ['ALTER_CONFIGS cluster', 'DELETE /contexts/.none'],
      ['ALTER_CONFIGS cluster', 'DELETE /config/__GLOBAL']
    ]
    for (const [needed, line, body] of rows) {
      const isNeeded: Rights = (operation, resource = 'cluster') => `${operation} ${resource}` === needed
      const count = await topic.recordCount()
      assert.equal((await send(line, (...right) => !isNeeded(...right), body)).status, 403, line)
      assert.equal(await topic.recordCount(), count, line)
      assert.match(String((await send(line, isNeeded, body)).status), /20[04]|404/, line)
    }
  }
)

scenario('the check of a large schema ends at a deadline', async (newTopic, cluster) => {
  const sized = (length: number) => ({
    schema: record([int('a', { default: 0, doc: 'x'.repeat(length) })])
  })
  const jobs = new Jobs()
  await jobs.load('AVRO')
  const slow = newTopic().open({
    async runElsewhere(job) {
      await cluster.sleep(30_000)
      return jobs.run(job)
    }
  })
  await expect(slow, [
    post('t', INT),
    post('u', sized(33_000), /503.*not checked within/),
    ['POST /compatibility/subjects/t/versions?verbose=true', /error_code":503/, sized(33_000)]
  ])
})

scenario('a record whose key and value do not fit is skipped, and leaves the earlier version', async (newTopic) => {
  const { topic, registry } = await open(newTopic(), [], { s: INT })
  const place = { subject: 's', version: 1 }
  const faults = [{ schema: 1 }, { id: '2' }, { subject: 't' }, { version: 2 }, { references: 7 }]
  await topic.append(
    ...faults.map((fault) => ({ key: schemaKey(place), value: { ...place, ...LONG, id: 2, ...fault } })),
    { key: scopeKey('MODE', 's'), value: [] },
    { key: { keytype: 'CONFIG', subject: 7 }, value: {} },
    { key: { keytype: 'OTHER', magic: 0 }, value: {} },
    { key: { keytype: 'DELETE_SUBJECT', subject: 's' }, value: null }
  )
  await expect(registry, [['GET /subjects/s/versions/latest', INT], post('s', LONG)])
  assert.equal(topic.machine.warnings.filter((line) => /is skipped/.test(line)).length, faults.length + 3)

  await topic.append(
    { key: { keytype: 'DELETE_SUBJECT', subject: 's' }, value: { version: 1 } },
    { key: { keytype: 'CLEAR_SUBJECT', subject: 's' }, value: null }
  )
  await expect(registry, [['GET /subjects/s/versions?deleted=true&deletedAsNegative=true', [-1, 2]]])
})

scenario(
  'a restarted registry resolves a schema in its first request, and a fraction is not an id',
  async (newTopic) => {
    const { topic, unchangedBy } = await open(newTopic(), [
      post('r', INNER),
      post('u', outer('r')),
      mode('i', 'IMPORT')
    ])
    await expect(topic.open(), [['GET /schemas/ids/2?format=resolved', /int/]])
    await unchangedBy([
      post('i', { ...INT, id: 7.5 }, 42201),
      post('s', { ...INT, schemaType: 'XML' }, /Invalid schema type XML/)
    ])
  }
)

scenario(
  'a local registry takes only local names, a web page may only read, and references pass on their permission in a chain',
  async (newTopic) => {
    const chained = { ...INT, references: [{ name: 'Outer', subject: 'middle', version: 1 }] }
    const { topic } = await open(newTopic(), [post('r', INNER), post('middle', outer('r')), post('t-value', chained)])
    const registry = topic.open({ isLocal: true })
    const status = async (method: string, headers: Record<string, string>, rights?: Rights) =>
      (await registry.handle({ method, url: '/subjects/r/versions/1', headers }, rights)).status
    const hosts = ['localhost:1', '127.0.0.1', '[::1]:1', 'a.localhost', 'localhost.example', '127.0.0.1.example']
    assert.deepEqual(await Array.fromAsync(hosts, (host) => status('GET', { host })), [200, 200, 200, 200, 403, 403])
    const methods = ['GET', 'HEAD', 'DELETE', 'PUT']
    assert.deepEqual(
      await Array.fromAsync(methods, (method) => status(method, { origin: 'null' })),
      [200, 200, 403, 403]
    )
    const reader: Rights = (_, topic) => topic === 't'
    assert.equal(await status('GET', {}, reader), 200)
    assert.equal(await status('DELETE', {}, reader), 403)
  }
)

scenario(
  'of several matching versions the latest counts, and one live version among deleted ones prevents an import',
  async (newTopic) => {
    const tagged = (b: string) => ({ metadata: { properties: { a: '1', b } } })
    const { unchangedBy } = await open(newTopic(), [
      config('', { compatibility: 'NONE' }),
      post('s', { ...INT, ...tagged('1') }),
      post('s', LONG),
      post('s', { ...INT, version: -1 }),
      post('s', { ...STRING, ...tagged('2') }),
      ['DELETE /subjects/s/versions/2', 2],
      post(':.c:t', LONG),
      post(':.c:u', LONG)
    ])
    await unchangedBy([
      ['POST /subjects/s', { version: 3 }, { ...INT, ...tagged('1') }],
      ['GET /subjects/s/metadata?key=a&value=1&key=b&value=1', { version: 3 }],
      ['GET /schemas/ids/1?subject=u', LONG],
      ['PUT /mode/s', 42205, { mode: 'IMPORT' }],
      post('s', { ...INT, metadata: { tags: { a: [], b: ['x', 1] } } }, 42201)
    ])
  }
)

scenario(
  "a change of a subject's config keeps its other fields, and copies none from a wider scope",
  async (newTopic) => {
    await open(newTopic(), [
      config('s', { normalize: true }),
      config('s', { compatibilityGroup: 'major' }),
      config('', { compatibility: 'NONE' }),
      post('s', INT),
      post('s', STRING),
      ['DELETE /subjects/s', [1, 2]],
      ['DELETE /subjects/s/versions/1?permanent=true', 1],
      ['GET /config/s', { normalize: true, compatibilityGroup: 'major' }]
    ])
  }
)

scenario('two contexts have their own ids, and the references of a reference are in its context', async (newTopic) => {
  await open(newTopic(), [
    post(':.a:r', INNER, { id: 1 }),
    post(':.b:r', LONG, { id: 1 }),
    ['GET /contexts/.b/schemas/ids/1', LONG],
    post(':.a:middle', outer('r')),
    post(':.b:top', {
      schema: record([{ name: 'o', type: 'Outer' }], 'Top'),
      references: [{ name: 'Outer', subject: ':.a:middle', version: 1 }]
    })
  ])
})

scenario('a soft-deleted version passes on no metadata, and gets no new reference', async (newTopic) => {
  await open(newTopic(), [
    post(':.c:r', INNER),
    post(':.c:r', { schema: record([]), metadata: { properties: { a: 'b' } } }),
    ['DELETE /subjects/:.c:r/versions/2', 2],
    post(':.c:u', outer('r', 2), /42201.*is deleted/),
    post(':.c:u', outer('r', -1), outer('r', 1)),
    post(':.c:r', { schema: '' }, { version: 1 }),
    post(':.c:r', INNER, { version: 1 })
  ])
})

scenario(
  "each reference needs a permission in its own context, and an import needs the cluster's",
  async (newTopic) => {
    const { registry } = await open(newTopic(), [
      post('r', INNER),
      post('t-key', outer('r')),
      post(':.c:r', INNER),
      post('secret', INT)
    ])
    const status = async (method: string, url: string, body: object) =>
      (await registry.handle({ method, url, headers: {}, body: JSON.stringify(body) }, (_, topic) => topic === 't'))
        .status
    const references = [...outer('r').references, { name: 'S', subject: 'secret', version: 1 }]
    assert.equal(await status('PUT', '/mode/t-value', { mode: 'IMPORT' }), 403)
    assert.equal(await status('POST', '/subjects/t-value/versions', { ...outer('r'), references }), 403)
    assert.equal(await status('POST', '/subjects/:.c:t-value/versions', outer('r')), 403)
    assert.equal(await status('POST', '/subjects/t-value/versions', outer('r')), 200)
  }
)

scenario('an alias, the highest id and the id of a GUID belong to their context', async (newTopic) => {
  const { registry } = await open(newTopic(), [
    post('s', LONG),
    post(':.c:s', INT),
    post(':.c:s', LONG),
    config(':.c:other', { alias: 's' }),
    ['GET /subjects/:.c:other/versions', [1, 2]],
    ['GET /contexts/.c/schemas/ids/1?fetchMaxId=true', { maxId: 2 }]
  ])
  const { guid } = await call(registry, 'GET /schemas/ids/1')
  await expect(registry, [
    [
      `GET /schemas/guids/${guid}/ids`,
      [
        { context: '.', id: 1 },
        { context: '.c', id: 2 }
      ]
    ]
  ])
})

scenario(
  'the same text with another version of its reference is another schema, which may be incompatible',
  async (newTopic) => {
    await open(newTopic(), [
      post('r', INNER),
      post('r', { schema: record([]) }),
      post('s', outer('r', 2), { id: 3 }),
      post('s', outer('r', 1), 40901),
      post('t', outer('r', 1), { id: 4 })
    ])
  }
)
