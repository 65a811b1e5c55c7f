// Chromium on the site of guide-site.ts. browser.e2e.ts runs this file in a private network namespace.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { Browser } from '@odradek/testkit/browser'
import {
  createTopicAndUser,
  folder,
  startApplication,
  startNginx,
  startNode,
  startSecondInstance,
  startUnreliableNetwork
} from './guide-site.ts'

assert.deepEqual(Object.keys(networkInterfaces()), ['lo'], 'run browser.e2e.ts instead')
const WAIT_MS = 30_000

const nginx = startNginx()
let node = await startNode()
await createTopicAndUser()
await startApplication()
const second = await startSecondInstance()
const network = await startUnreliableNetwork()
assert.ok(nginx.isRunning, nginx.output)
const browser = await Browser.open(join(folder, 'profile'))
await browser.call('Security.setIgnoreCertificateErrors', { ignore: true })
after(async () => {
  await Promise.all([browser.close(), second.close()])
  for (const { child } of [nginx, node]) child.kill()
  await node.ended
})

async function run(code: string): Promise<void> {
  const outcome = await browser.evaluate(`(async () => { ${code} })().then(() => 'done', String)`)
  assert.equal(outcome, 'done', `${outcome}\n${nginx.output.slice(-1500)}`)
}

const expectValue = (expression: string, expected: unknown) =>
  eventually(async () => assert.deepEqual(await browser.evaluate(expression), expected), WAIT_MS)
const logIn = (user: string) => run(`document.cookie = 'user=${user}'`)
const send = (key: string, value: string) => run(`await kafka.send('news', ${JSON.stringify({ key, value })})`)
const countLogged = (line: string) => readFileSync(join(folder, 'access.log'), 'utf8').split(line).length - 1

async function visit(user: string, url = `https://127.0.0.1:8443/${user}`): Promise<void> {
  await browser.goTo(url)
  await logIn(user)
  await run(`Object.assign(window, await import('/page.js')); followNews().catch((error) => seen.push(String(error)))`)
  await expectValue('seen', ['load'])
}

test("the next user gets none of the previous user's records, and a logout ends the stream", async () => {
  await visit('ann')
  await send('ann', 'for Ann')
  await expectValue('seen', ['load', 'for Ann'])

  await logIn('bob')
  await run('seen.length = 0; followNews()')
  await expectValue('seen.toSorted()', ['load', 'login'])
  await send('bob', 'for Bob')
  await expectValue('seen.slice(2)', ['for Bob'])
  await expectValue(`kafka.read('news', { from: 'earliest' }).then(({ events }) => events.map(({ value }) => value))`, [
    'for Bob'
  ])

  // Nothing else would end this healthy stream before its token expires.
  await logIn('')
  await run(`dispatchEvent(new Event('online'))`)
  await expectValue('seen.slice(2)', ['for Bob', 'login'])
})

test('the public port rejects cluster passwords, and the node does not warn', async () => {
  const init = JSON.stringify({ headers: { authorization: `Basic ${btoa('page:PASSWORD')}` } })
  for (const instance of [1, 2]) {
    const status = await browser.evaluate(
      `fetch('/kafka/api/topics/news/records', ${init}).then(({ status }) => status)`
    )
    assert.equal(status, 401, `instance ${instance}`)
  }
  assert.doesNotMatch(node.output, /WARN.*HTTP service/)
})

test('a POST that Chromium repeats after a connection reset is stored once', async () => {
  await visit('cy')
  const countPosts = () => countLogged('POST /kafka/api/topics/news/records HTTP/2.0 200')
  // With a fixed token, the POST is the first request whose response is lost.
  await run(`window.kafka = new kafka.constructor({ url: '/kafka', token: await (await fetch('/token')).text() })`)
  const values = ['pay 1', 'pay 2', 'pay 3']
  for (const [index, value] of values.entries()) {
    const before = countPosts()
    network.dropResponses()
    const sent = send('cy', value)
    await eventually(() => assert.equal(countPosts(), before + 1), WAIT_MS)
    network.reset()
    await sent
    await eventually(() => assert.equal(countPosts(), before + 2), WAIT_MS)
    await expectValue('seen', ['load', ...values.slice(0, index + 1)])
  }
  await send('cy', 'last')
  await expectValue('seen', ['load', ...values, 'last'])
})

test('eight open streams do not block a send', async () => {
  await visit('di')
  await run('for (let count = 1; count < 8; count++) followNews()')
  await expectValue('seen.length', 8)
  await send('di', 'tea')
  await expectValue('seen.slice(8)', Array(8).fill('tea'))
})

test('Ctrl-C answers every stored send, and both pages resume after the restart', async () => {
  await second.close()
  await visit('eve', 'https://127.0.0.1/live')
  await run(`window.confirmed = []
    window.senders = Array.from({ length: 20 }, async (_, sender) => {
      for (let index = 0; ; index++) {
        const value = sender + '-' + index
        confirmed.push({ value, ...(await kafka.send('news', { key: 'eve', value })) })
      }
    })`)
  await browser.until('confirmed.length > 20')
  process.kill(-Number(node.child.pid), 'SIGINT')
  assert.equal(await node.ended, 0, node.output)
  assert.doesNotMatch(node.output, /The HTTP service/)
  await run('await Promise.allSettled(senders)')
  // The live page's EventSource must meet a 502 before the node is back.
  await run(`await new Promise((resolve) => {
    window.EventSource = class extends EventSource {
      constructor(url) { super(url); this.addEventListener('error', resolve) }
    }
  })`)

  node = await startNode()
  await browser.until(`document.title === 'Live'`)
  await send('eve', 'last')
  const confirmed = await browser.evaluate('confirmed.sort((a, b) => a.offset - b.offset).map(({ value }) => value)')
  assert.ok(Array.isArray(confirmed))
  await expectValue('seen', ['load', ...confirmed, 'last'])
  await expectValue(`list.textContent.trim().split('\\n').reverse()`, [...confirmed, 'last'])
})
