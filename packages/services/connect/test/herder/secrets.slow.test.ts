import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SinkConnector } from '@odradek/connect'
import { eventually, TestWorker } from '../support/test-worker.ts'

const SECRET = 'pa$$word of the sink'

const chatty: SinkConnector = {
  type: 'sink',
  name: 'chatty',
  version: '1',
  check: ({ password }) => {
    if (password !== SECRET) throw new Error(`a wrong password: ${password}`)
  },
  open: ({ settings }) => {
    throw new Error(`cannot log in with ${settings.password}`)
  }
}

test('a looked-up secret of a connector is in no response, even in error messages', async () => {
  const looked: Record<string, string> = { $ref: SECRET, $other: 'another secret' }
  const resolve = (settings: Readonly<Record<string, string>>) =>
    Object.fromEntries(Object.entries(settings).map(([name, value]) => [name, looked[value] ?? value]))
  await using worker = await TestWorker.start({ connectors: [chatty], resolve })
  const refused = await worker.request('PUT', '/connectors/c/config', {
    'connector.class': 'chatty',
    topics: 't',
    password: '$other'
  })
  assert.match(JSON.stringify(refused.body), /a wrong password: \$other/)
  await worker.request('PUT', '/connectors/c/config', { 'connector.class': 'chatty', topics: 't', password: '$ref' })
  await eventually(async () =>
    assert.match(JSON.stringify((await worker.request('GET', '/connectors/c/status')).body), /cannot log in with \$ref/)
  )
  for (const path of ['', '/status', '/config', '/tasks'])
    assert.doesNotMatch(JSON.stringify((await worker.request('GET', `/connectors/c${path}`)).body), /pa\$\$word/)
})

test('a secret that cannot be looked up fails its task with the reason', async () => {
  let isThere = true
  const resolve = (settings: Readonly<Record<string, string>>) => {
    if (!isThere && settings.password !== undefined) throw new Error('the secret is gone')
    return settings
  }
  await using worker = await TestWorker.start({ connectors: [chatty], resolve })
  await worker.request('PUT', '/connectors/c/config', { 'connector.class': 'chatty', topics: 't', password: SECRET })
  isThere = false
  await worker.request('POST', '/connectors/c/tasks/0/restart')
  assert.match(String(worker.herder.connectorStatus('c').tasks[0].trace), /the secret is gone/)
})
