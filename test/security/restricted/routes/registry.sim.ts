// Walks the schema registry's route table.
import assert from 'node:assert/strict'
import { routes } from '../../../../packages/services/registry-server/src/routes.ts'
import { findRequest, type Probe, RIGHTS, record, type Stranger, scenario, type Teams, walk } from './teams.ts'

const SCHEMA = { schema: record('Other') }
const BODIES = {
  'POST subjects/*': { schema: record('Target') },
  'POST subjects/*/versions': SCHEMA,
  'POST compatibility/subjects/*/versions': SCHEMA,
  'POST compatibility/subjects/*/versions/*': SCHEMA,
  'PUT config': { compatibility: 'FULL' },
  'PUT config/*': { compatibility: 'FULL' },
  'PUT mode': { mode: 'READONLY' },
  'PUT mode/*': { mode: 'READONLY' },
  'DELETE subjects/*': undefined,
  'DELETE subjects/*/versions/*': undefined,
  'DELETE config': undefined,
  'DELETE config/*': undefined,
  'DELETE mode': undefined,
  'DELETE mode/*': undefined,
  'DELETE contexts/*': undefined
}
const QUERIES: Readonly<Record<string, string>> = { schemas: '?subjectPrefix=:*:' }

async function stock(teams: Teams): Promise<{ guid: string }> {
  const target = await teams.write('POST /subjects/target-value/versions', { schema: record('Target') })
  await teams.write('POST /subjects/shop.address/versions', { schema: record('Address') })
  await teams.write('POST /subjects/payroll.letters-value/versions', {
    schema: record('Letter', 'Address'),
    references: [{ name: 'Address', subject: 'shop.address', version: 1 }]
  })
  await teams.write('POST /subjects/:.payroll-merger:payroll.staff-value/versions', { schema: record('Staff') })
  await teams.write('POST /subjects/:.sale:shop.offers-value/versions', { schema: record('Offer') })
  await teams.write('PUT /config/target-alias', { alias: 'payroll.letters-value' })
  for (const subject of ['target-value', 'target-alias']) {
    await teams.write(`PUT /config/${subject}`, { compatibility: 'NONE' })
    await teams.write(`PUT /mode/${subject}`, { mode: 'READWRITE' })
  }
  return target
}

async function send({ registry }: Teams, user: Stranger, line: string, body?: unknown) {
  const [method, url] = line.split(' ')
  const response = await registry.handle({ method, url, headers: {}, body: JSON.stringify(body) }, RIGHTS[user])
  return { status: response.status, text: response.body }
}

scenario('no route of the registry serves a stranger, changes anything or reveals a name', async (teams) => {
  const { guid } = await stock(teams)
  const probes = ['target-value', 'target-alias'].flatMap((subject) =>
    routes.map(([method, path, declared]): Probe => {
      const route = `${method} ${path}`
      const segments: Record<string, string> = { subjects: subject, config: subject, mode: subject, guids: guid }
      Object.assign(segments, { ids: '1', versions: '1', contexts: '.empty', resources: 'any', '*': 'any' })
      const filled = path
        .split('/')
        .map((part, at, parts) => (part === '*' ? (segments[parts[at - 1]] ?? assert.fail(route)) : part))
      const request = `/${filled.join('/')}${QUERIES[path] ?? ''}`

      const isLookUp = route === 'POST subjects/*' && subject === 'target-alias'
      const letter = {
        schema: record('Letter', 'Address'),
        references: [{ name: 'Address', subject: 'shop.address', version: 1 }]
      }
      const body = isLookUp ? letter : findRequest(BODIES, route)
      const [needed] = typeof declared === 'object' ? Object.values(declared) : []
      const permission = declared === 'schema' ? 'DESCRIBE subject' : needed ? `${needed} subject` : String(declared)
      return { route, permission, request, send: (user) => send(teams, user, `${method} ${request}`, body) }
    })
  )
  await walk(teams, probes)
})

scenario('the registry shows a user its own contexts, and only the referrers that it may describe', async (teams) => {
  await stock(teams)
  const contexts = async (user: Stranger) => JSON.parse((await send(teams, user, 'GET /contexts')).text)
  assert.deepEqual(await contexts('nobody'), ['.'])
  assert.deepEqual(await contexts('shop'), ['.', '.sale'])
  assert.deepEqual(await contexts('viewer'), ['.', '.payroll-merger', '.sale'])

  for (const url of ['/subjects/shop.address', '/subjects/shop.address/versions/1']) {
    const { status, text } = await send(teams, 'shop', `DELETE ${url}`)
    assert.equal(status, 422)
    assert.doesNotMatch(text, /payroll/)
    assert.match((await teams.registry.handle({ method: 'DELETE', url, headers: {} })).body, /payroll\.letters-value/)
  }
})
