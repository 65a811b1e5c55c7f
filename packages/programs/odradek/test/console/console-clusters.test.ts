// One console for several clusters.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import type { CommandIo } from '../../src/commands/support/io.ts'
import { startKafka } from '../../src/index.ts'
import { main } from '../../src/main.ts'

test('a request acts on the cluster that its path names, and on none without a known name', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-profiles-'))
  await using live = await startKafka()
  await using copy = await startKafka()
  const ended = new AbortController()
  const printed = Promise.withResolvers<string>()
  const io = partial<CommandIo>({
    out: (text: string) => text.startsWith('http') && printed.resolve(text.trim()),
    err: () => {},
    drained: async () => true,
    signal: ended.signal,
    cwd: '.',
    env: { XDG_CONFIG_HOME: folder.path }
  })
  // One name begins with the other.
  assert.equal(await main(['profile', 'create', 'live', '-b', live.bootstrapServers], io), 0)
  assert.equal(await main(['profile', 'create', 'live2', '-b', copy.bootstrapServers], io), 0)
  const command = main(['console', '--cluster', 'live', '--cluster', 'live2', '--port', '0'], io)
  t.after(() => ended.abort())
  const url = await Promise.race([printed.promise, command.then((code) => assert.fail(`ended with ${code}`))])
  const create = async (path: string, name: string) => {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ name }) }
    return await fetch(`${url}${path}/api/topics`, request)
  }

  assert.equal((await create('/clusters/live2', 'only-in-copy')).ok, true)
  assert.equal((await create('/clusters/lve', 'typo')).status, 404)
  assert.equal((await create('', 'unnamed')).status, 404)
  const topics = async (name: string) => await (await fetch(`${url}/clusters/${name}/topics`)).text()
  assert.match(await topics('live2'), /only-in-copy/)
  assert.match(await topics('live'), /There are no topics yet/)
  assert.equal((await fetch(url)).url, `${url}/clusters/live/`)
  ended.abort()
  assert.equal(await command, 0)
})

test('a console with credentials serves other machines only with --login or --no-login', async () => {
  await using kafka = await startKafka({ logLevel: 'OFF' })
  const login = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";'
  const sasl = ['security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=PLAIN', `sasl.jaas.config=${login}`]
  const credentials = sasl.flatMap((setting) => ['-X', setting])
  const remote = ['--host', '0.0.0.0']
  const rows: [string[], RegExp][] = [
    [[...credentials, ...remote], /--login .* --no-login/],
    [[...credentials, ...remote, '--read-only'], /--login .* --no-login/],
    [[...credentials, ...remote, '--login', '--no-login'], /cannot be combined/],
    [[...credentials, ...remote, '--login'], /^http:/],
    [[...credentials, ...remote, '--no-login'], /^http:/],
    [credentials, /^http:/],
    [remote, /^http:/]
  ]
  for (const [args, expected] of rows) {
    const ended = new AbortController()
    let output = ''
    const print = (text: string) => {
      output ||= text
      ended.abort()
    }
    const io = partial<CommandIo>({
      out: print,
      err: print,
      drained: async () => true,
      signal: ended.signal,
      cwd: '.',
      env: {}
    })
    await main(['console', '-b', kafka.bootstrapServers, '--port', '0', ...args], io)
    assert.match(output, expected, args.join(' '))
  }
})
