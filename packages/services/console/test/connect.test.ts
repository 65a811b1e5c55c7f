// Connectors in the console, against a worker of Kafka Connect.
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { handleRequest } from '@odradek/connect'
import { Kafka } from '@odradek/queue'
import { eventually } from '@odradek/testkit'
import { startConsole } from '@odradek/testkit/console'
import { startKafka } from 'odradek'
import { startWorker } from './support/worker.ts'

test('a connector is created with the form of its class, controlled and deleted', { timeout: 60_000 }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-console-'))
  t.after(() => rmSync(folder, { recursive: true }))
  await using kafka = await startKafka({ topics: ['lines'] })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  await using worker = await startWorker(client, folder)
  await using shown = await startConsole(client, { connectUrl: worker.url })

  const className = 'org.apache.kafka.connect.file.FileStreamSinkConnector'
  assert.match(
    await shown.page('/connectors'),
    new RegExp(`no connectors.*<option value="${className}">FileStreamSinkConnector`, 's')
  )
  assert.match(await shown.page(`/new-connector?class=${className}`), /name="topics"/)
  const config = { name: 'to-file', 'connector.class': className, topics: 'lines', file: join(folder, 'lines.txt') }
  // Errors are shown beside the setting.
  assert.match(
    await shown.submit('/connectors', { ...config, 'tasks.max': 'many' }),
    /^200 .*name="tasks\.max".*value="many"><small class="bad">/s
  )
  const further = 'consumer.override.max.poll.records = 7\nvault.password=hidden'
  assert.equal(
    await shown.submit('/connectors', { ...config, name: 'to-file ', 'further settings': further }),
    '/connectors/to-file'
  )
  assert.match(await shown.submit('/connectors', { ...config, name: '..' }), /^400 .*cannot be named \.\./s)
  assert.match(await shown.submit('/connectors', config), /^409 /)
  await client.producer().send('lines', { value: 'written' })
  writeFileSync(config.file, '', { flag: 'a' })
  while (readFileSync(config.file, 'utf8') !== 'written\n') await setTimeout(20)
  assert.match(
    await shown.page('/connectors/to-file'),
    /sink of the class FileStreamSinkConnector.*RUNNING.*here:8083/s
  )
  // The form is saved as a browser sends it.
  const form = await shown.page('/connectors/to-file')
  const fields = Array.from(form.matchAll(/<input [^>]*?name="([^"]+)"[^>]*? value="([^"]*)"/g), ([, name, value]) => [
    name,
    value
  ])
  assert.doesNotMatch(form, /value="hidden"/)
  assert.equal(await shown.submit('/connectors/to-file', Object.fromEntries(fields)), '/connectors/to-file')
  const { body: saved } = await handleRequest(worker.herder, {
    method: 'GET',
    url: '/connectors/to-file/config',
    contentType: undefined,
    body: ''
  })
  assert.deepEqual(
    { ...(saved as object) },
    { ...config, 'consumer.override.max.poll.records': '7', 'vault.password': 'hidden' }
  )
  assert.equal(await shown.submit('/connectors/to-file/pause', {}), '/connectors/to-file')
  while (!(await shown.page('/connectors')).includes('PAUSED')) await setTimeout(20)
  assert.equal(await shown.submit('/connectors/to-file/delete', {}), '/connectors')
  assert.match(await shown.page('/connectors'), /no connectors/)
  const source = {
    name: 'lost',
    'connector.class': 'FileStreamSourceConnector',
    topic: 'lines',
    file: `${folder}/none`
  }
  await shown.submit('/connectors', source)
  await eventually(async () => assert.match(await shown.page('/connectors'), /lost.*RUNNING.*no record yet/s))
  worker.closeRest()
  assert.match(await shown.page('/connectors'), /Kafka Connect does not respond at/)
})
