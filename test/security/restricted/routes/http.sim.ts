// Walks the route tables of the HTTP service: its own routes, and those of Confluent's REST proxy.
import { RestService, readRestSettings } from '@odradek/rest-server'
import { createOwnApi } from '../../../../packages/services/rest-server/src/api/routes.ts'
import { createConfluentApi } from '../../../../packages/services/rest-server/src/confluent/api.ts'
// The service loads this on use, which would take real time in the middle of a simulation.
import '../../../../packages/services/rest-server/src/confluent/schemas.ts'
import { saslLogin } from '../../../cluster/restricted/restrictions.ts'
import { fillPath, findRequest, type Probe, record, type Stranger, scenario, walk } from './teams.ts'

const INSTANCE = '/consumers/{group}/instances/{instance}'
const PARTITION = { topic: 'target', partition: 0 }
const WITH_SCHEMA = { value_schema: record('New'), records: [{ value: { id: 1 } }] }
const BODIES = {
  'POST /api/topics/{topic}/records': { records: [{ value: 'v' }] },
  'POST /topics/{topic}': WITH_SCHEMA,
  'POST /topics/{topic}/partitions/{partition}': { records: [{ value: 'dg==' }] },
  'POST /v3/clusters/{cluster}/topics/{topic}/records': {
    value: { type: 'AVRO', schema: record('New'), data: { id: 1 } }
  },
  'POST /consumers/{group}': {},
  [`DELETE ${INSTANCE}`]: undefined,
  [`POST ${INSTANCE}/subscription`]: { topic_pattern: '.*' },
  [`DELETE ${INSTANCE}/subscription`]: undefined,
  [`POST ${INSTANCE}/assignments`]: { partitions: [PARTITION] },
  [`POST ${INSTANCE}/offsets`]: { offsets: [{ ...PARTITION, offset: 0 }] },
  [`GET ${INSTANCE}/offsets`]: { partitions: [PARTITION] },
  [`POST ${INSTANCE}/positions`]: { offsets: [{ ...PARTITION, offset: 0 }] },
  [`POST ${INSTANCE}/positions/beginning`]: { partitions: [PARTITION] },
  [`POST ${INSTANCE}/positions/end`]: { partitions: [PARTITION] }
}

async function send(service: RestService, user: Stranger, line: string, body?: object) {
  const [method, url] = line.split(' ')
  const format = body === WITH_SCHEMA ? 'avro' : 'binary'
  const type = url.startsWith('/topics') ? `application/vnd.kafka.${format}.v2+json` : 'application/json'
  const authorization = `Basic ${btoa(`${user}:${saslLogin(user).password}`)}`
  async function* chunks() {
    if (body !== undefined) yield Buffer.from(JSON.stringify(body))
  }

  const ended = new AbortController()
  const headers = { host: 'localhost', 'content-type': type, authorization }
  const response = await service.handle({
    method,
    url,
    headers,
    address: '10.0.0.1',
    body: chunks(),
    signal: ended.signal
  })
  const { body: sent = '' } = response
  const text = String(typeof sent === 'object' ? (await sent[Symbol.asyncIterator]().next()).value : sent)
  ended.abort()

  // Confluent's streamed send reports the status of each record in the body.
  const reported = method === 'POST' && url.startsWith('/v3/') ? /"error_code":(\d{3})/.exec(text)?.[1] : undefined
  return { status: Number(reported ?? response.status), text }
}

scenario('no route of the HTTP service serves a stranger, changes anything or reveals a name', async (teams) => {
  const { cluster } = teams
  await cluster.createTopics({ target: 1, 'payroll.staff': 1 })
  await cluster.kafka.producer().send('target', { value: 'salary' })
  await cluster.admin.alterConsumerGroupOffsets('target-group', [{ ...PARTITION, offset: 0 }])
  await teams.write('POST /subjects/payroll.staff-value/versions', { schema: record('Staff') })

  // The service has its own login for the registry, which may do everything.
  const options = {
    world: teams.withRegistry(),
    registry: { url: 'http://registry' },
    settings: readRestSettings({ 'authentication.method': 'BASIC' }),
    client: { brokers: teams.brokers, sasl: saslLogin('nobody') }
  }
  const service = new RestService(options)
  const { clusterId } = await cluster.admin.describeCluster()
  const params = { topic: 'target', partition: '0', cluster: clusterId, broker: '1', group: 'target-group' }

  const routes = [...createOwnApi(options).routes, ...createConfluentApi(options).routes]
  const probes = routes.map(({ method, path, permission }, at): Probe => {
    const route = `${method} ${path}`
    const body = findRequest(BODIES, route)
    const fill = (template: string) => fillPath(template, { ...params, instance: `instance-${at}` })
    const request = fill(path)
    const prepare = async (user: Stranger) => {
      await send(service, user, fill('POST /consumers/{group}'), {
        name: `instance-${at}`,
        'auto.commit.enable': 'false'
      })
      if (path.endsWith('/subscription')) return
      await send(service, user, fill(`POST ${INSTANCE}/assignments`), { partitions: [PARTITION] })
      await send(service, user, fill(`POST ${INSTANCE}/positions`), { offsets: [{ ...PARTITION, offset: 0 }] })
    }
    return {
      route,
      permission,
      request,
      async send(user) {
        if (path.startsWith(INSTANCE)) await prepare(user)
        return await send(service, user, `${method} ${request}`, body)
      }
    }
  })
  await walk(teams, probes)
  await service.close()
})
