// The commands as processes: the snippets of the guides as they stand, and a worker with the files and packages of its
// users.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { Kafka } from '@odradek/queue'
import { startKafka } from 'odradek'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { readPages } from '../house/pages.ts'
import { read } from '../mirror/clusters.ts'
import { freePort } from '../support/brokers.ts'
import { repositoryRoot } from '../support/toolchains.ts'
import { Shell } from './shell.ts'

const broker = await startKafka()
const kafka = new Kafka({ brokers: broker.bootstrapServers })
after(() => kafka.close().then(() => broker.stop()))

/** The code blocks of a guide, with other addresses. test/house/guides.e2e.ts runs its transcripts. */
function snippetsOf(pages: string[], places: Record<string, unknown>): string[] {
  const all = { ...places, 'localhost:9092': broker.bootstrapServers }
  const guide = readPages(...pages.map((page) => `connect/${page}`))
  const local = guide.replace(new RegExp(Object.keys(all).join('|'), 'g'), (text) =>
    String(all[text as keyof typeof all])
  )
  return [...local.matchAll(/```(?!console)\w+\n(.*?)```/gs)].map(([, text]) => text)
}

async function assertEnds(child: ChildProcess, shell: Shell, signal?: 'SIGINT'): Promise<void> {
  const ended = once(child, 'close')
  if (signal !== undefined) child.kill(signal)
  assert.deepEqual(await ended, [0, null], shell.output)
}

const faulty = `
const stray = { type: 'source', name: 'stray', version: '1', async *read({ settings }) {
  setInterval(() => undefined, 1000)
  if (settings.how === 'timer') setTimeout(() => { throw new Error('from a timer') })
  else Promise.reject(new Error('from a promise'))
  await new Promise(() => undefined)
} }
class Chatty {
  type = 'sink'
  name = 'chatty'
  version = '1'
  #verb = 'cannot log in with'
  tasks(settings) { return [{ login: settings.url.split('@')[0] }] }
  open({ settings }) { throw new Error([this.#verb, settings.login.split(':')[1], settings.a, settings.b].join(' ')) }
}
export default [stray, new Chatty()]`

describe('commands', { concurrency: 2 }, () => {
  test('the guide of Connect', async () => {
    using shell = new Shell()
    const [port, clusterPort, securePort] = [await freePort(), await freePort(), await freePort()]
    const places = {
      8083: port,
      8084: clusterPort,
      'localhost:8083': `127.0.0.1:${port}`,
      'localhost:8443': `127.0.0.1:${securePort}`
    }
    const snippets = snippetsOf(['README', 'files', 'formats', 'workers', 'write-a-connector'], places)
    const [standalone, source, , , https, secureRequest, distributed, clock, upper, harness, ...others] = snippets
    assert.deepEqual(others, [])
    const sinks = snippetsOf(['http-sink', 's3-sink', 'elasticsearch-sink'], places).filter((text) =>
      /^connector\.class=/m.test(text)
    )
    assert.ok(sinks.length >= 2)
    const file = (name: string): string => join(shell.folder, name)
    writeFileSync(file('clock.mjs'), clock)
    writeFileSync(file('upper.mjs'), upper)
    const own = [
      `listeners=http://127.0.0.1:${port}`,
      'plugin.path=./clock.mjs,./upper.mjs',
      'task.shutdown.graceful.timeout.ms=60000'
    ]
    writeFileSync(file('worker.properties'), `${standalone}${own.join('\n')}\n`)
    writeFileSync(file('source.properties'), source)
    writeFileSync(file('lines.txt'), 'one\n')
    const worker = shell.start('connect-standalone worker.properties source.properties')
    await eventually(() => assert.match(shell.output, /Kafka Connect started/))
    const put = async (path: string, config: object) => {
      const init = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: JSON.stringify(config) }
      return (await fetch(`http://127.0.0.1:${port}${path}`, init)).text()
    }
    await put('/connectors/time/config', {
      'connector.class': 'clock',
      topic: 'time',
      transforms: 'a',
      'transforms.a.type': 'upper',
      'transforms.a.field': 'time'
    })
    await eventually(async () => assert.match((await read(kafka, 'time')).join(), /"tick":1/))
    // The tests of these sinks run them with their servers.
    for (const text of sinks) {
      const config = Object.fromEntries(text.split('\n').map((line) => line.split('=')))
      assert.match(
        await put(`/connector-plugins/${config['connector.class']}/config/validate`, config),
        /"error_count":0/
      )
    }
    await assertEnds(worker, shell, 'SIGINT')

    const member = shell.start(distributed)
    await eventually(async () => assert.equal((await fetch(`http://127.0.0.1:${clusterPort}/health`)).status, 200))
    await assertEnds(member, shell, 'SIGINT')

    writeFileSync(file('https.properties'), `${readFileSync(file('worker.properties'))}${https}`)
    const secure = shell.start('odradek certs --client alice\nconnect-standalone https.properties source.properties')
    await eventually(() => assert.match(shell.output, /listens on https:/))
    await assertEnds(shell.start(`${secureRequest.trim()} -o names.json`), shell)
    assert.equal(readFileSync(file('names.json'), 'utf8'), '["read-lines"]')
    await assertEnds(secure, shell, 'SIGINT')

    mkdirSync(file('node_modules'))
    symlinkSync(join(repositoryRoot, 'packages/programs/odradek'), file('node_modules/odradek'))
    writeFileSync(file('try.mts'), harness)
    await assertEnds(shell.start('node try.mts'), shell)
    assert.match(shell.output, /tick: 1/)
    assert.doesNotMatch(shell.output, /ERROR/)
  })

  test("a worker with Java's files, passwords, secrets and faulty packages", async () => {
    using shell = new Shell()
    const url = `http://127.0.0.1:${await freePort()}`
    const save = (name: string, text: string, encoding?: 'utf16le') =>
      writeFileSync(join(shell.folder, name), text, encoding)
    const providers = { env: 'EnvVar', file: 'File', dir: 'Directory' }
    shell.write('worker', {
      'bootstrap.servers': broker.bootstrapServers,
      listeners: url,
      'key.converter': 'org.apache.kafka.connect.storage.StringConverter',
      'value.converter': 'org.apache.kafka.connect.storage.StringConverter',
      'offset.storage.file.filename': 'offsets',
      'plugin.path': `${shell.folder}/share/java, ./faulty.mjs`,
      'producer.schema.registry.url': url,
      'rest.extension.classes': 'org.apache.kafka.connect.rest.basic.auth.extension.BasicAuthSecurityRestExtension',
      'config.providers': Object.keys(providers),
      ...Object.fromEntries(
        Object.entries(providers).map(([name, type]) => [
          `config.providers.${name}.class`,
          `org.apache.kafka.common.config.provider.${type}ConfigProvider`
        ])
      )
    })
    save('faulty.mjs', faulty)
    save(
      'jaas',
      'KafkaConnect {\r\n  org.apache.kafka.connect.rest.basic.auth.extension.PropertyFileLoginModule required\r\n  file="users";\r\n};'
    )
    save('users', 'ops: open sesame')
    save('vault', 'key=hush-file')
    save('token', 'hush-directory')
    save('in', 'name=in \r\nconnector.class=FileStreamSource \r\ntopic=typed \r\n')
    save('out', '\uFEFF{"name": "out", "config": {"connector.class": "FileStreamSink", "topics": "typed"}}', 'utf16le')
    for (const how of ['timer', 'promise']) shell.write(how, { name: how, 'connector.class': 'stray', how })
    const [env, file, dir] = ['env:WORD', 'file:vault:key', 'dir:.:token'].map((text) => `\${${text}}`)
    shell.write('chatty', {
      name: 'chatty',
      'connector.class': 'chatty',
      topics: 'typed',
      url: `ops:${env}@host`,
      a: file,
      b: dir
    })
    const variables = { KAFKA_OPTS: '-Djava.security.auth.login.config=jaas', WORD: 'hush-environment' }
    const worker = shell.start('connect-standalone worker in out timer promise chatty', variables)
    worker.stdin?.write('a typed line\n')
    await eventually(() => assert.match(shell.output, /^a typed line$/m))

    const ask = async (path: string, { login = 'ops:open sesame', body }: { login?: string; body?: object } = {}) => {
      const headers = { authorization: `Basic ${btoa(login)}`, 'content-type': 'application/json' }
      const response = await fetch(url + path, {
        method: body === undefined ? 'GET' : 'PUT',
        headers,
        body: JSON.stringify(body)
      })
      return `${response.status} ${await response.text()}`
    }
    for (const login of ['', 'ops:', 'ops:guess'])
      assert.match(await ask('/connectors/in/pause', { login, body: {} }), /^401/)
    for (const how of ['timer', 'promise'])
      await eventually(async () =>
        assert.match(await ask(`/connectors/${how}/status`), new RegExp(`FAILED.*from a ${how}`))
      )
    await eventually(async () =>
      assert.ok((await ask('/connectors/chatty/status')).includes(`cannot log in with ${env} ${file} ${dir}`))
    )
    assert.doesNotMatch((await ask('/connectors/chatty/tasks')) + shell.output, /hush/)
    assert.match(await ask('/admin/loggers/root'), /"level":"INFO"/)
    await ask('/admin/loggers/root', { body: { level: 'OFF' } })
    await ask('/connectors/quiet/config', { body: { 'connector.class': 'stray' } })
    await eventually(async () => assert.match(await ask('/connectors/quiet/status'), /FAILED/))
    await assertEnds(worker, shell, 'SIGINT')
    assert.doesNotMatch(shell.output, /quiet/)
  })
})
