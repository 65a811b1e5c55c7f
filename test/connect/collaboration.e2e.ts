// The README of examples/collaboration, step by step in a browser. Commands and typed texts come from the README
// itself. SCREENSHOT=examples/collaboration/page.png renews its picture.
import assert from 'node:assert/strict'
import { type ChildProcess, exec, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { Browser, program } from '@odradek/testkit/browser'
import { Kafka } from 'odradek'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { freePort } from '../support/brokers.ts'
import { repositoryRoot } from '../support/toolchains.ts'

const GROUPS = ['search', 'notifications', 'analytics', 'archive']
const readme = readFileSync(join(repositoryRoot, 'examples/collaboration/README.md'), 'utf8')
const [startCommand, consumeCommand] = [...readme.matchAll(/```sh\n\s*(.*)/g)].map(([, line]) => line)
const [first, second, third, fourth] = [...readme.matchAll(/[Ss]end `(.*?)`/g)].map(([, text]) => text)
const missing =
  program === undefined
    ? 'Chromium'
    : ['mvn', 'python3'].find((name) => spawnSync('sh', ['-c', `command -v ${name}`]).status !== 0)

let browser: Browser
const node = (selector: string): string => `document.querySelector(${JSON.stringify(selector)})`

async function shows(selector: string, texts: readonly string[]): Promise<void> {
  const shown = `[...document.querySelectorAll(${JSON.stringify(selector)})].map((node) => node.textContent).sort()`
  await browser.until(`JSON.stringify(${shown}) === ${JSON.stringify(JSON.stringify(texts.toSorted()))}`, 2000)
}

async function click(selector: string): Promise<void> {
  await browser.until(`${node(selector)}?.disabled === false && (${node(selector)}.click(), true)`, 2000)
}

async function fill(selector: string, value: string): Promise<void> {
  await browser.evaluate(
    `Object.assign(${node(selector)}, ${JSON.stringify({ value })}).dispatchEvent(new Event('input'))`
  )
}

async function send(text: string): Promise<void> {
  await fill('#text', text)
  await click('form button')
  await shows('#chat li:last-child p', [text])
}

async function hasArchived(texts: readonly string[]): Promise<void> {
  await shows('#archive output', ['running, up to date'])
  const files = await browser.evaluate(
    "Promise.all([...document.querySelectorAll('#archive a')].map(async ({ href }) => (await fetch(href)).text()))"
  )
  const lines = (files as string[]).join('').trim().split('\n')
  assert.deepEqual(lines.map((line) => JSON.parse(line).text).sort(), texts.toSorted())
}

const allShow = (status: string) =>
  shows(
    'output',
    GROUPS.map(() => status)
  )
const resize = (width: number) =>
  browser.call('Emulation.setDeviceMetricsOverride', { width, height: 790, deviceScaleFactor: 1, mobile: false })

describe('the chat example', { skip: missing !== undefined && `${missing} is not installed`, timeout: 900_000 }, () => {
  let folder: string
  let example: ChildProcess
  let closed: Promise<unknown>
  let url: string
  let brokers: string
  /** A terminal sends Ctrl-C to the whole process group. */
  const signal = (name: NodeJS.Signals) => process.kill(-example.pid!, name)

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'odradek-chat-'))
    const port = await freePort()
    url = `http://127.0.0.1:${port}/`
    const options = { cwd: repositoryRoot, env: { ...process.env, TMPDIR: folder }, shell: true, detached: true }
    example = spawn(`${startCommand} -- --port ${port} --kafka-port 0`, {
      ...options,
      stdio: ['ignore', 'pipe', 'inherit']
    })
    let output = ''
    example.stdout?.on('data', (text) => {
      output += text
    })
    closed = once(example, 'close')
    browser = await Browser.open(join(folder, 'browser'))
    brokers = await eventually(() => /listens on (\S+)\. /.exec(output)?.[1] ?? assert.fail(output), 180_000)
    await resize(1320)
    await browser.goTo(url)
    await browser.until(
      "document.querySelectorAll('[data-state=running], [data-state=unavailable]').length === 4",
      10_000
    )
    await allShow('running, up to date')
  })
  after(async () => {
    if (example.stdout?.closed === false) signal('SIGKILL')
    await browser?.close()
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
  })

  test('1. a message becomes a record with an offset', async () => {
    await send(first)
    await shows('#chat li small', ['offset 0'])
  })

  test('2. another channel has another partition', async () => {
    await click('[value=releases]')
    await send(second)
    await shows('.record', ['0', '0'])
  })

  test('3. each group gets every record', async () => {
    await fill('#query', 'ready')
    await shows('#search li p', [first])
    await allShow('running, up to date')
    await shows('#notifications li', [])
    await fill('#user', 'ops')
    await shows('#notifications li p', [first])
    await shows('#legend li', ['general 1', 'releases 1'])
    await hasArchived([first, second])
  })

  test('4. the others continue while a group is stopped', async () => {
    await click('#search [value=stop]')
    await shows('#search output', ['stopped, up to date'])
    await send(third)
    await shows('#legend li', ['general 1', 'releases 2'])
    await hasArchived([first, second, third])
    await shows('#search output', ['stopped, 1 behind'])
    await shows('#search li p', [first])
    if (process.env.SCREENSHOT)
      writeFileSync(process.env.SCREENSHOT, (await browser.call('Page.captureScreenshot')).data!, 'base64')
  })

  test('5. a group that is started catches up', async () => {
    await click('#search [value=start]')
    await shows('#search li p', [first, third])
    await allShow('running, up to date')
  })

  test('6. each group does its work again after a rewind', async () => {
    for (const action of ['stop', 'rewind']) for (const id of GROUPS) await click(`#${id} [value=${action}]`)
    await allShow('stopped, 3 behind')
    await shows('[data-state] li', [])
    for (const id of GROUPS) await click(`#${id} [value=start]`)
    await allShow('running, up to date')
    await shows('#search li p', [first, third])
    await shows('#notifications li p', [first])
    await fill('#by', 'user')
    await shows('#legend li', ['dev 2', 'ops 1'])
    await hasArchived([first, second, third])
  })

  test('7. a new reader gets the whole history', async () => {
    const { stdout } = await promisify(exec)(consumeCommand.replace('localhost:29092', brokers), {
      cwd: repositoryRoot
    })
    const read = [...stdout.matchAll(/^(\w+) (.*)$/gm)].map(([, key, value]) => `${key}: ${JSON.parse(value).text}`)
    assert.deepEqual(read.sort(), [`general: ${first}`, `releases: ${second}`, `releases: ${third}`].sort())
  })

  test('8. a dead letter is replayed without a second notification', async () => {
    await click('#search [value=break]')
    await eventually(async () => assert.match(await (await fetch(`${url}groups/search`)).text(), /"running"/))
    await send(fourth)
    await shows('#notifications li p', [first, fourth])
    await allShow('running, up to date')
    await shows('#search li p', [first, third])
    await click('#search [value=replay]')
    await shows('#search li p', [first, third, fourth])
    await shows('#notifications li p', [first, fourth])
  })

  test('markup stays text, foreign records stop no group, and a narrow screen is enough', async () => {
    await using kafka = new Kafka({ brokers })
    for (const value of ['no JSON', null]) await kafka.producer().send('messages', { key: 'releases', value })
    const markup = `<img src=x> ready @Ops ${'w'.repeat(100)}`
    await send(markup)
    await shows('#search li p', [first, third, fourth, markup])
    await shows('#notifications li p', [first, fourth, markup])
    await shows('#legend li', ['dev 2', 'ops 3'])
    await allShow('running, up to date')
    await resize(360)
    await browser.until('document.documentElement.scrollWidth <= 360')
  })

  test('bad requests are refused', async () => {
    const post = async (path: string, init: RequestInit = {}) =>
      (await fetch(url + path, { method: 'POST', ...init })).status
    const topic = (await (await fetch(`${url}topic`)).json()) as { url: string }
    assert.equal((await fetch(`${topic.url}/records`, { headers: { origin: 'http://localhost:1' } })).status, 403)
    assert.equal(await post('groups/search/rewind'), 409)
    assert.equal(await post('groups/search/stop', { headers: { origin: 'http://localhost:1' } }), 403)
  })

  test('Ctrl-C ends the example and removes its data', async () => {
    const folders = () => readdirSync(folder).filter((name) => name.startsWith('odradek-example-'))
    assert.notDeepEqual(folders(), [])
    signal('SIGINT')
    await closed
    assert.deepEqual(folders(), [])
  })
})
