import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'

test('COMPATIBILITY.md matches the handler tables and the lists of settings', () => {
  const script = join(import.meta.dirname, '../../scripts/generate/compatibility.ts')
  const result = spawnSync(process.execPath, [script, '--check'], { encoding: 'utf8' })
  assert.equal(result.status, 0, result.stderr)
})

test("the site's page of settings has the rows and headings of the manual's, and Apache Kafka's other settings", () => {
  const script = join(import.meta.dirname, '../../scripts/generate/compatibility.ts')
  const site = spawnSync(process.execPath, [script, '--all-settings'], { encoding: 'utf8' }).stdout
  const manual = readFileSync(join(import.meta.dirname, '../../docs/reference/settings.md'), 'utf8')

  const missing = manual.split('\n').filter((line) => /^(\||#)/.test(line) && !site.includes(line))
  assert.deepEqual(missing, [])
  for (const name of ['log.retention.hours', 'segment.bytes', 'max.poll.records'])
    assert.ok(site.includes(`| \`${name}\` |`) && !manual.includes(`| \`${name}\` |`), name)
  for (const name of ['odradek.cores', 'num.network.threads', 'linger.ms'])
    assert.ok(manual.includes(`| \`${name}\` |`), name)
})

test('the site describes the entries that the manual only names', (t) => {
  const site = mkdtempSync(join(tmpdir(), 'odradek-reference-'))
  t.after(() => rmSync(site, { recursive: true }))
  mkdirSync(join(site, 'docs/reference'), { recursive: true })
  const root = join(import.meta.dirname, '../..')
  spawnSync(process.execPath, [join(root, 'scripts/generate/reference.ts'), '--site', site])

  const examples = { 'connector-settings': 's3.proxy.url', extensions: '20340', 'backup-findings': 'TOPIC_EXISTS' }
  for (const [page, name] of Object.entries(examples)) {
    const [long, short] = [site, root].map((folder) => readFileSync(join(folder, `docs/reference/${page}.md`), 'utf8'))
    assert.ok(long.includes(`| \`${name}\` |`), name)
    assert.ok(short.includes(`\`${name}\``) && !short.includes(`| \`${name}\` |`), name)
    assert.deepEqual(long.match(/^#.*/gm), short.match(/^#.*/gm))
  }
})

test('the reference matches the doc comments and the definitions of connectors', () => {
  const script = join(import.meta.dirname, '../../scripts/generate/reference.ts')
  const result = spawnSync(process.execPath, [script, '--check'], { encoding: 'utf8' })
  assert.equal(result.status, 0, result.stderr)
})
