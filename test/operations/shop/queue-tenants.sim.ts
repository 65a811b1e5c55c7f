// Tenants and batches in the commands and the console: each way in changes exactly the jobs that it has shown.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { counted } from '@odradek/base'
import { Console } from '@odradek/console'
import type { NewJob, Queue } from '@odradek/queue'
import { Shop } from '../../../packages/services/operations/test/support/shop.ts'
import { visit } from '../../security/restricted/routes/visit.ts'
import { useCommands } from './commands.ts'

const command = useCommands()
const ODD = `<b>"a'&b=#1`
const VIEW = `/queues/docs?group=${encodeURIComponent(ODD)}`

interface Desk {
  readonly queue: Queue<string>
  readonly shop: Shop
  /** Resolves to the exit code and the output. */
  run(line: string): Promise<string>
  page(path: string): Promise<string>
  api(path: string, body?: object): Promise<string>
  /** Sends the last form whose button has this label. Resolves to the next page, or to the target of a redirect. */
  click(page: string, label: string, typed?: Record<string, string>): Promise<string>
  /** Adds jobs that fail with their values as messages. */
  fail(jobs: NewJob<string>[]): Promise<void>
}

function decode(text: string): string {
  const characters: Record<string, string> = { lt: '<', gt: '>', quot: '"', '#39': "'", amp: '&' }
  return text.replace(/&(lt|gt|quot|#39|amp);/g, (_, name) => characters[name])
}

async function atDesk(work: (desk: Desk) => Promise<void>): Promise<void> {
  const shop = await Shop.open([])
  await shop.run(async () => {
    await using clients = shop.connect()
    await using queue = shop.cluster.kafka.queue<string>('docs')
    await queue.setUp()
    const shown = new Console({ clients })
    const send = async (method: string, url: string, body = '') => {
      const { signal } = new AbortController()
      const response = await shown.answer({ method, url, body, headers: { host: 'localhost' }, signal })
      assert.doesNotMatch(String(response.body), /<b>/)
      return response.headers?.location ?? `${response.status} ${String(response.body).replace(/.*<main/s, '')}`
    }
    await work({
      queue,
      shop,
      run: async (line) => (await command(`odradek queue ${line}`)(shop)).text,
      page: (path) => send('GET', path),
      api: async (path, body) => (await visit(clients, `${body ? 'POST' : 'GET'} /api/queues/docs/${path}`, body)).text,
      click(page, label, typed = {}) {
        const forms = Array.from(page.matchAll(/<form method="post" action="([^"]*)".*?<\/form>/gs))
        const [form, path] =
          forms.findLast(([text]) => decode(text).includes(`>${label}</button>`)) ?? assert.fail(page)
        const inputs = form.matchAll(/<(?:input|button) [^>]*?name="([^"]+)"[^>]*? value="([^"]*)"/g)
        const fields = Object.fromEntries(Array.from(inputs, ([, name, value]) => [name, decode(value)]))
        return send('POST', path, String(new URLSearchParams({ ...fields, ...typed })))
      },
      async fail(jobs) {
        const { failed } = await queue.counts()
        await queue.addMany(jobs)
        const stop = new AbortController()
        const options = { attempts: 1, concurrency: 50, signal: stop.signal }
        const working = queue.work(({ value }) => Promise.reject(new Error(value)), options)
        await shop.cluster.until(async () => (await queue.counts()).failed === failed + jobs.length)
        stop.abort()
        await working
      }
    })
  })
}

const listValues = (page: string) => Array.from(page.matchAll(/job-value">.*?&quot;(.*?)&quot;/g), ([, text]) => text)
const toValues = (jobs: readonly { value: unknown }[]) => jobs.map(({ value }) => value).sort()

const JOBS = [
  { value: 'in batch', group: ODD, batch: 'report' },
  { value: 'in group', group: ODD },
  { value: 'other batch', group: 'bob', batch: 'report' },
  { value: 'plain' }
]
const SCOPES = [
  { filter: { group: ODD }, count: 2, left: ['other batch', 'plain'], button: "Cancel this group's jobs…" },
  {
    filter: { group: ODD, batch: 'report' },
    count: 1,
    left: ['in group', 'other batch', 'plain'],
    button: 'Cancel this batch…'
  }
] as const

for (const { filter, count, left, button } of SCOPES) {
  const options = Object.entries(filter)
    .map(([name, value]) => `--${name}=${value}`)
    .join(' ')
  const query = new URLSearchParams(filter)

  test(`every way in counts, cancels, retries and discards only the jobs of ${Object.keys(filter).at(-1)}`, () =>
    atDesk(async ({ queue, run, page, api, click, fail }) => {
      for (const [verb, step, label] of [
        ['retry', 'retry', 'Run all again'],
        ['discard', 'remove', 'Discard all']
      ]) {
        for (const act of [
          () => run(`${verb} docs --all ${options}`),
          () => api(step, { all: true, ...filter }),
          async () => click(await page(`/queues/docs?state=failed&${query}`), label)
        ]) {
          await fail(JOBS)
          assert.match(await run(`${verb} docs --all ${options} --dry-run`), new RegExp(`^0 would ${verb} ${count} `))
          assert.equal(JSON.parse(await api(step, { all: true, ...filter, isDryRun: true })).count, count)
          await act()
          assert.deepEqual(toValues(await queue.listFailed()), left)
          assert.equal((await queue.counts(filter)).waiting, verb === 'retry' ? count : 0)
          await queue.cancel(filter)
          await queue.removeFailed('all')
        }
      }

      await queue.addMany(JOBS.filter(({ value }) => left.some((other) => other === value)))
      for (const act of [
        () => run(`cancel docs --all ${options}`),
        () => api('cancel', { all: true, ...filter }),
        async () => click(await click(await page(`/queues/docs?${query}`), button), `Cancel ${counted(count, 'job')}`)
      ]) {
        await queue.addMany(JOBS.slice(0, count))
        assert.match(await run(`cancel docs --all ${options} --dry-run`), new RegExp(`^0 would cancel ${count} `))
        assert.match(await run(`counts docs ${options}`), new RegExp(`"waiting":${count},.*"workers":0`))
        assert.equal(JSON.parse(await api(`counts?${query}`)).waiting, count)
        assert.equal(listValues(await page(`/queues/docs?${query}`)).length, count)
        await act()
        assert.deepEqual(toValues(await queue.listWaiting()), left)
      }
    }))
}

test('a missing or empty name never selects more jobs, and a preview is repeated if jobs were added', () =>
  atDesk(async ({ queue, run, page, api, click, fail }) => {
    await fail(JOBS)
    await queue.addMany(JOBS)
    const before = [await queue.counts(), await queue.limits()]
    const { id: errorGroup } = JSON.parse(await api('errors?group=bob')).groups[0]
    for (const line of [
      'cancel docs --group bob',
      'cancel docs --all',
      'cancel docs --all --batch report',
      'cancel docs --all --group bob --batch=',
      'discard docs --group bob',
      'discard docs --all --group=',
      'discard docs --all --error=',
      `discard docs --error-group ${errorGroup}`,
      'pause docs --group=',
      'limit docs --group bob --rate 1/s'
    ]) {
      assert.match(await run(line), /^1 /, line)
    }
    for (const step of ['remove', 'cancel'])
      assert.match(await api(step, { all: true, group: null }), /must be a string/)
    assert.deepEqual([await queue.counts(), await queue.limits()], before)
    assert.match(await run(`discard docs --error-group ${errorGroup} --group bob`), /^0 discarded 1 /)

    const preview = await click(await page(VIEW), "Cancel this group's jobs…")
    await queue.add('late', { group: ODD })
    assert.match(await click(preview, 'Cancel 2 jobs'), /now affects 3 jobs/)
    assert.equal((await queue.counts({ group: ODD })).waiting, 3)
    assert.ok((await run("cancel docs it's")).includes(`odradek queue jobs docs --id='it'\\''s'`))
  }))

test('every way in pauses, resumes and limits only one group', () =>
  atDesk(async ({ queue, run, page, api, click }) => {
    const group = ODD
    for (const [pause, limit, resume] of [
      [
        () => run(`pause docs --group ${group}`),
        () => run(`limit docs --group ${group} --concurrency 7`),
        () => run(`resume docs --group ${group}`)
      ],
      [() => api('pause', { group }), () => api('limits', { group, concurrency: 7 }), () => api('resume', { group })],
      [
        async () => click(await page(VIEW), 'Pause this group'),
        async () => click(await page(VIEW), 'Save', { concurrency: '7' }),
        async () => click(await page(VIEW), 'Resume this group')
      ]
    ]) {
      await pause()
      await limit()
      const limits = await queue.limits()
      assert.deepEqual([limits.pause, limits.concurrency], [null, null])
      assert.match(await run('groups docs -o table'), / 0 +0 +0 +until resumed +7\n/)
      assert.match(await page('/queues/docs?state=breakdown'), /1 group<\/a> is paused.*group=%3Cb.*paused.*7.at.once/s)

      await resume()
      assert.deepEqual((await queue.limits()).groups, [{ group, pause: null, concurrency: 7 }])
      await run(`limit docs --group ${group} --concurrency none`)
    }
  }))

test('the cancellation of an id names all its jobs first, and leaves the same id elsewhere', () =>
  atDesk(async ({ queue, run, page, click, fail }) => {
    const name = { id: 'sync', group: ODD }
    for (const value of ['first', 'second', 'third']) await fail([{ value, ...name }])
    await queue.retryFailed('all')
    await queue.addMany([
      { value: 'part', ...name, batch: 'b' },
      { value: 'last', ...name, batch: 'b', isLast: true }
    ])

    assert.match(await run(`cancel docs sync --group ${ODD} --dry-run`), /^0 would cancel 3 pending jobs of sync/)
    const preview = await click(await page(`${VIEW}&search=second`), 'Cancel')
    assert.match(await click(preview, 'Cancel 3 pending jobs'), /search=second&jobCount=3/)
    assert.deepEqual(toValues(await queue.listWaiting()), ['last', 'part'])

    await click(await page(`${VIEW}&search=last`), 'Cancel')
    assert.deepEqual(toValues(await queue.listWaiting()), ['part'])
    assert.match(await run(`cancel docs sync --group ${ODD} --batch b`), /^0 cancelled the pending job/)
  }))

test('the buttons after a search affect only its matches, and an action returns to its view', () =>
  atDesk(async ({ queue, run, page, click, fail }) => {
    const codes = [503, 400, 503, 400, 503]
    await fail(codes.map((code, at) => ({ value: `The gateway says ${code}`, priority: at })))
    assert.match(await run('retry docs --all --error 503 --dry-run'), /^0 would retry 3 /)

    const view = '/queues/docs?state=failed&search=503&sort=-priority&page=2'
    assert.equal(await click(await page(view), 'Discard'), `${view}&remove=1`)
    assert.equal(await click(await page(view), 'Run these 2 again'), `${view}&retry=2`)
    assert.deepEqual(toValues(await queue.listFailed()), ['The gateway says 400', 'The gateway says 400'])
  }))

test('a list is sorted across its pages, and the API follows its pages', () =>
  atDesk(async ({ queue, page, api }) => {
    await queue.addMany([
      ...Array.from({ length: 110 }, () => ({ value: 'bulk', group: 'a' })),
      { value: 'urgent', priority: 9 }
    ])
    assert.doesNotMatch(await page('/queues/docs'), /data-whole/)
    assert.equal(listValues(await page('/queues/docs?sort=-priority'))[0], 'urgent')

    const { next } = JSON.parse(await api('jobs?group=a')).at(-1)
    assert.equal(JSON.parse(await api(`jobs?group=a&after=${next}`)).length, 10)
  }))

test('the pages report missing workers, the real backlog, and a retry as delayed', () =>
  atDesk(async ({ queue, shop, run, page }) => {
    await queue.addMany(Array.from({ length: 60 }, (_, at) => ({ value: `page ${at}`, group: 'acme' })))
    assert.match(await page('/queues'), /no.worker/)
    assert.match(await page('/queues/docs'), /No worker is running/)
    assert.doesNotMatch(await page('/queues/docs'), /href="\/groups/)

    await queue.setLimits({ concurrencyPerGroup: 1 })
    const gate = Promise.withResolvers<void>()
    await new Promise((started) => {
      const handle = ({ value }: { value: string }) => {
        if (value === 'page 0') throw new Error('The scanner is down')
        started(value)
        return gate.promise
      }
      void queue.work(handle, { backoff: { initialMs: 600_000, maxMs: 600_000 } })
    })
    await shop.cluster.sleep(200)

    const group = await page('/groups/docs.jobs')
    assert.match(group, /58 jobs waiting, 1 active and 1 delayed.*Limit per group: 1/s)
    assert.doesNotMatch(group, /deleted offset|read everything|records? behind\./)
    assert.doesNotMatch(await page('/queues/docs'), /No worker/)
    assert.match(await page('/queues/docs?state=delayed'), /Due.*page 0.*The scanner is down/s)
    assert.match(await run('jobs docs --state delayed -o table'), /delayed.*The scanner is down/)
    gate.resolve()
  }))

test('a job whose worker has gone is waiting everywhere, and the dry run of its cancellation is true', () =>
  atDesk(async ({ shop, run, page }) => {
    await using queue = shop.cluster.kafka.queue<string, string>('scans', { results: {} })
    const ticket = await queue.submit('page', { id: 'page', group: 'acme' })
    const worker = shop.cluster.kafka.queue<string, string>('scans', { results: {} })
    await new Promise((started) => {
      void worker.work(() => new Promise(started)).catch(() => {})
    })
    await shop.cluster.sleep(200)
    assert.match(await page('/queues/scans'), />active</)
    await worker.close({ timeoutMs: 1 })
    await shop.cluster.sleep(200)

    assert.doesNotMatch(await page('/queues/scans'), />active</)
    assert.match(await page(`/queues/scans/tickets/${ticket}`), /tag">waiting</)
    assert.match(await run('jobs scans'), /"state":"waiting"/)

    const planned = await run('cancel scans page --group acme --dry-run')
    assert.equal(await run('cancel scans page --group acme'), planned.replace('would cancel', 'cancelled'))
    assert.equal((await queue.counts()).waiting, planned.startsWith('0') ? 0 : 1)
  }))

test('the API cancels one id in its scope, and a request with two selections changes nothing', () =>
  atDesk(async ({ queue, api, fail }) => {
    await fail([{ value: 'failed', group: 'g' }])
    const [{ id: failedId }] = await queue.listFailed()
    const name = { id: 'sync', group: 'g' }
    await queue.addMany([
      { value: 'plain', id: 'sync' },
      { value: 'in group', ...name },
      { value: 'part', ...name, batch: 'b' },
      { value: 'last', ...name, batch: 'b', isLast: true }
    ])

    const before = [await queue.counts(), await queue.limits()]
    for (const [path, body, message] of [
      ['cancel', { ...name, all: true }, /either id or all/],
      ['cancel', { group: 'g', all: false }, /either id or all/],
      ['cancel', { group: 'g', batch: 'b', all: true, isLast: true }, /either id or all/],
      ['remove', { id: failedId, group: 'g' }, /already identifies it/],
      ['limits', { group: 'g', concurrency: 1, concurrencyPerGroup: 1 }, /only a concurrency of its own/],
      ['jobs?state=failed&after=1', undefined, /take an offset instead/]
    ] as const) {
      assert.match(await api(path, body), message)
    }
    assert.deepEqual([await queue.counts(), await queue.limits()], before)

    for (const [scope, left] of [
      [{ batch: 'b', isLast: true }, ['in group', 'part', 'plain']],
      [{ group: null }, ['in group', 'part']],
      [{}, ['part']]
    ] as const) {
      assert.equal(JSON.parse(await api('cancel', { ...name, ...scope })).jobCount, 1)
      assert.deepEqual(toValues(await queue.listWaiting()), left)
    }
  }))
