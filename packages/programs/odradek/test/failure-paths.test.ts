import assert from 'node:assert/strict'
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { profile } from '../src/commands/profile.ts'
import { runWithBar } from '../src/commands/support/run-task.ts'
import { startKafka } from '../src/index.ts'
import { main } from '../src/main.ts'

const cwd = mkdtempSync(join(tmpdir(), 'odradek-profiles-'))
const file = join(cwd, 'profiles.json')
after(() => rmSync(cwd, { recursive: true }))

async function run(line: string): Promise<string> {
  const out: string[] = []
  await profile(
    line.split(' '),
    partial({
      cwd,
      env: { ODRADEK_PROFILES: file },
      out: (text: string) => out.push(text)
    })
  )
  return out.join('')
}

test('a damaged file of profiles is not replaced, and an unknown profile changes nothing', async () => {
  for (const [text, line, code] of [
    ['{', 'create a -b 127.0.0.1:1', 'PROFILES_UNREADABLE'],
    ['{"profiles":null}', 'create a -b 127.0.0.1:1', 'PROFILES_UNREADABLE'],
    ['{"profiles":{}}', 'use a', 'PROFILE_UNKNOWN'],
    ['{"profiles":{}}', 'delete a', 'PROFILE_UNKNOWN']
  ]) {
    writeFileSync(file, text)
    await assert.rejects(run(line), { code })
    assert.equal(readFileSync(file, 'utf8'), text)
  }
})

test('a list of profiles shows no secret', async () => {
  const settings = {
    'sasl.jaas.config': 'hush',
    'basic.auth.user.info': 'ann:hush',
    'ssl.keystore.key': 'hush',
    'schema.registry.url': 'http://ann:hush@127.0.0.1:1'
  }
  writeFileSync(file, JSON.stringify({ profiles: { a: { brokers: '', settings } } }))
  assert.match(await run('ls -o json'), /^(?!.*hush).*127.0.0.1:1/s)
})

test('a task that fails or is interrupted does not print its result', async () => {
  for (const isInterrupted of [false, true]) {
    const [user, error, lines] = [new AbortController(), new Error('away'), [] as string[]]
    const step = async () => {
      if (isInterrupted) user.abort(error)
      throw error
    }
    const io = { signal: user.signal, err: (text: string) => lines.push(text), env: {} }
    const running = runWithBar(
      partial({ steps: [{ text: 'Move', run: step }], result: 'Done' }),
      undefined,
      partial(io)
    )
    assert.equal(await running.catch((thrown) => thrown), isInterrupted ? 1 : error)
    assert.match(lines.join(''), /again to continue.\n$/)
  }
})

test('only the deletion of the current profile leaves none current', async () => {
  writeFileSync(file, JSON.stringify({ current: 'a', profiles: { a: {}, b: {}, c: {} } }))
  await run('delete b')
  assert.deepEqual(JSON.parse(readFileSync(file, 'utf8')), { current: 'a', profiles: { a: {}, c: {} } })
  await run('delete a')
  assert.deepEqual(JSON.parse(readFileSync(file, 'utf8')), { profiles: { c: {} } })
})

test('--dry-run and --read-only reach their work, and a login that would not protect is refused', async () => {
  await using kafka = await startKafka({ topics: ['orders'] })
  const user = new AbortController()
  const printed = Promise.withResolvers<string>()
  const out = (text: string) => text.startsWith('http') && printed.resolve(text.trim())
  const io = { cwd, env: {}, signal: user.signal, out, err() {} }
  const odradek = (line: string) => main([...line.split(' '), '-b', kafka.bootstrapServers], partial(io))
  assert.equal(await odradek('backup copy --dry-run'), 0)
  assert.deepEqual(globSync('copy/*', { cwd }), [])
  const serving = odradek('console --port 0 --read-only')
  const url = await Promise.race([printed.promise, serving])
  const { status } = await fetch(`${url}/api/topics/orders`, { method: 'DELETE' }).finally(() => user.abort())
  assert.equal(status, 403)
  assert.equal(await serving, 0)
  for (const rest of ['', ` -X security.protocol=SASL_PLAINTEXT --connect ${url}`])
    assert.equal(await odradek(`console --port 0 --login${rest}`), 1)
})
