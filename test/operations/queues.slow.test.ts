// Queues and share groups in the console and in commands. No action runs a finished job again by surprise.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { Kafka, startKafka } from 'odradek'
import { openBench } from './bench.ts'

const bench = await openBench()
const { kafka } = bench
after(() => bench.close())

async function succeeds(line: string, target = bench): Promise<string> {
  const { isSuccess, text } = await target.run(line, '')
  assert.ok(isSuccess, text)
  return text
}

async function isRefused(line: string, reason: RegExp): Promise<void> {
  const { isSuccess, text, writes } = await bench.run(line, '')
  assert.match(text, reason)
  assert.equal(isSuccess, false)
  assert.deepEqual(writes, [])
}

/** A topic and a share group of this name. The group has finished the values that begin with `done`, and has left. */
async function finishSome(name: string, values: readonly string[]): Promise<void> {
  await kafka.admin().createTopics([name])
  await kafka.producer().sendBatch(
    name,
    values.map((value) => ({ value }))
  )
  await kafka.admin().alterShareGroupOffsets(name, [{ topic: name, partition: 0, offset: 0 }])

  await using consumer = kafka.shareConsumer({ groupId: name, shareAcknowledgementMode: 'explicit' })
  consumer.subscribe([name])
  let records = await consumer.poll()
  while (records.isEmpty) records = await consumer.poll()
  for (const record of records)
    consumer.acknowledge(record, String(record.value).startsWith('done') ? 'accept' : 'release')
  await consumer.commitSync()
}

async function unfinished(name: string): Promise<string[]> {
  const { unfinishedRecords } = await kafka.admin().describeBacklog(name, { groupId: name, limit: 100 })
  return unfinishedRecords.map(({ value }) => String(value))
}

test('the next record of a share group is its first unfinished one, and a skip passes only that', async () => {
  await finishSome('ordered', ['done-0', 'done-1'])
  await kafka.producer().sendBatch('ordered', [{ value: 'unwanted' }, { value: 'wanted' }])

  assert.match(await succeeds('GET /groups/ordered/checkup'), /offset 2<.*unwanted.*Skip it/s)
  await isRefused('POST /groups/ordered/skip topic=ordered&partition=0&offset=0', /not the next record/)
  await succeeds('POST /groups/ordered/skip topic=ordered&partition=0&offset=2')

  await eventually(async () => assert.deepEqual(await unfinished('ordered'), ['wanted']))
})

test('a share group is not moved forward over records that it has finished out of order', async () => {
  await finishSome('mixed', ['done-0', 'unwanted', 'done-2', 'wanted'])

  const page = await succeeds('GET /groups/mixed/checkup')
  assert.match(page, /offset 1<.*unwanted/s)
  assert.doesNotMatch(page, /Skip it/)
  await isRefused('POST /groups/mixed/skip topic=mixed&partition=0&offset=1&deadLetterTopic=dead', /out of order/)
  await isRefused('POST /groups/mixed/reset topic=mixed&to=2', /out of order/)
  await isRefused('odradek group reset mixed -t mixed --to 2', /out of order/)
  assert.deepEqual(await unfinished('mixed'), ['unwanted', 'wanted'])

  assert.match(
    await succeeds('odradek group reset mixed -t mixed --to start --dry-run'),
    /including those that it has finished/
  )
  await succeeds('odradek group reset mixed -t mixed --to end')
  await eventually(async () => assert.deepEqual(await unfinished('mixed'), []))
})

test('the jobs of a queue are shown, and a failed one runs again once, whichever button is pressed', async () => {
  const queue = kafka.queue<string>('mail', { partitions: 1 })
  for (const value of ['good', '<b>first', 'second', 'third']) await queue.add(value)
  const stop = new AbortController()
  const working = queue.work(
    ({ value }) => {
      if (value !== 'good') throw new DOMException('<i>bounced\u001b[0m', 'Bounce')
    },
    { attempts: 1, signal: stop.signal }
  )
  await eventually(async () => assert.equal((await queue.counts()).failed, 3))
  stop.abort()
  await working
  await queue.add('new')
  await queue.add('tomorrow', { delayMs: 86_400_000 })

  assert.match(await succeeds('odradek queue ls -o table'), /mail +1 +0 +1 +3/)
  assert.match(await succeeds('odradek queue jobs mail -o table'), /waiting.*"new".*delayed.*"tomorrow".*bounced \[0m/s)
  assert.match(await succeeds('GET /queues'), /state=failed">3</)
  assert.match(await succeeds('GET /queues/mail?state=delayed'), /tomorrow/)
  const page = await succeeds('GET /queues/mail?state=failed')
  assert.match(page, /first.*bounced.*Run again/s)
  assert.doesNotMatch(page, /<[bi]>/)

  await isRefused('odradek group reset mail.jobs -t mail.jobs --to start', /queue mail could run finished jobs/)
  await isRefused('odradek group delete mail.jobs', /would run finished jobs/)
  await isRefused('POST /groups/mail.jobs/delete', /would run finished jobs/)
  await isRefused('POST /topics/mail.jobs.failed/replay confirmed=true', /failed jobs of the queue mail/)
  await isRefused('POST /api/topics/mail.jobs.failed/records/0/0/replay {}', /failed jobs of the queue mail/)
  for (const form of ['edit to=mail.jobs&value=1', 'copy to=mail.jobs']) {
    await isRefused(`POST /topics/mail.jobs.failed/records/0/0/${form}`, /failed jobs of the queue mail/)
  }
  await isRefused('odradek queue retry mail', /ids of failed jobs or --all/)
  await isRefused('odradek queue retry male --all', /no queue male/)

  const ids = new Map((await queue.listFailed()).map(({ value, id }) => [value, id]))
  await succeeds(`POST /queues/mail/retry id=${ids.get('<b>first')}`)
  const repeated = await bench.run(`odradek queue retry mail ${ids.get('<b>first')}`, '')
  assert.equal(repeated.isSuccess, false)
  await succeeds(`odradek queue discard mail ${ids.get('second')}`)
  assert.equal(await succeeds('odradek queue retry mail --all'), 'queued 1 failed job\n')

  await eventually(async () =>
    assert.deepEqual((await unfinished('mail.jobs')).sort(), ['"<b>first"', '"new"', '"third"'])
  )
})

test('schedules and jobs with ids are listed, cancelled and emptied', async () => {
  await using queue = kafka.queue<string>('sync', { partitions: 1 })
  const odd = '<b>\u001b[0m'
  await queue.add('due', { id: odd })
  for (const id of ['later', 'digest']) await queue.add('delayed', { id, delayMs: 86_400_000 })
  await queue.schedule('digest', '<i>daily', { cron: '0 9 29 2 *', timeZone: 'Europe/Berlin' })
  for (const id of ['poll', 'spare']) await queue.schedule(id, 'often', { everyMs: 86_400_000 })

  assert.match(await succeeds('odradek queue jobs sync -o table'), /<b>\\u001b\[0m +waiting.*later +delayed/s)
  assert.match(
    await succeeds('odradek queue schedules sync -o table'),
    /digest +0 9 29 2 \* \(Europe\/Berlin\) +\d{4}-02-29T08:00/
  )
  assert.match(await succeeds('odradek queue schedules sync -o json'), /"everyMs": ?86400000/)
  assert.match(await succeeds('GET /api/queues/sync/schedules'), /"timeZone": ?"Europe\/Berlin"/)
  for (const state of ['waiting', 'delayed', 'schedules']) {
    const page = await succeeds(`GET /queues/sync?state=${state}`)
    assert.match(page, /sync\/cancel/)
    assert.doesNotMatch(page, /<[bi]>/)
  }

  await isRefused('odradek queue cancel sync unknown', /neither a pending job nor a schedule/)
  await isRefused(`odradek queue cancel sync later ${'x'.repeat(200)}`, /128/)
  await isRefused('odradek queue schedules sync --limit 0', /limit/)
  const page = await succeeds('odradek queue schedules sync --after digest')
  assert.deepEqual([/\bdigest\b/.test(page), /\bpoll\b/.test(page)], [false, true])
  const both = 'the pending job and the schedule of digest\n'
  assert.equal(await succeeds('odradek queue cancel sync digest --dry-run'), `would cancel ${both}`)
  assert.equal(await succeeds('odradek queue cancel sync digest'), `cancelled ${both}`)
  await succeeds(`POST /queues/sync/cancel id=${encodeURIComponent(odd)}`)
  assert.match(await succeeds('POST /api/queues/sync/cancel {"id":"poll"}'), /"hadSchedule": ?true/)
  assert.doesNotMatch((await bench.run('odradek doctor', '')).text, /\bsync\.jobs/)

  assert.equal(
    await succeeds('odradek queue empty sync'),
    'emptied sync (0 waiting, 0 active, 1 delayed, 0 failed, 1 schedule)\n'
  )
  assert.deepEqual([await queue.listSchedules(), await queue.get('later')], [[], { isRunning: false }])
  await succeeds('odradek queue delete sync')
})

test('failed jobs are paged and reported, and a queue is emptied and deleted', async () => {
  const queue = kafka.queue('paged')
  await queue.addMany([{ value: 'now' }, { value: 'later', delayMs: 86_400_000 }])
  const headers = {
    'dlq.original.topic': 'paged.jobs',
    'dlq.error.cause': 'Socket: refused',
    'dlq.error.name': 'Bounce',
    'dlq.error.stack': 'at send'
  }
  await kafka.producer().sendBatch(
    'paged.jobs.failed',
    Array.from({ length: 101 }, (_, n) => ({ value: `job-${n}.`, headers }))
  )
  const listed = async (line: string) => [...new Set((await succeeds(line)).match(/job-\d+/g))]

  assert.deepEqual(await listed('odradek queue jobs paged --offset 99'), ['job-99', 'job-100'])
  assert.deepEqual(await listed('GET /api/queues/paged/jobs?state=failed&order=newest&limit=1'), ['job-100'])
  assert.deepEqual(await listed('GET /queues/paged?state=failed&page=2'), ['job-0'])
  assert.match(await succeeds('GET /queues/paged?state=failed'), /Caused by Socket: refused.*at send.*page 1 of 2/s)
  for (const path of ['/', '/checkup']) assert.match(await succeeds(`GET ${path}`), /1 queue has 101 failed jobs/)

  assert.match(await succeeds('odradek queue empty paged --dry-run'), /^would empty/)
  assert.equal(
    await succeeds('odradek queue empty paged'),
    'emptied paged (1 waiting, 0 active, 1 delayed, 101 failed)\n'
  )
  assert.deepEqual(await queue.counts(), { waiting: 0, active: 0, delayed: 0, failed: 0, isExact: true })

  await queue.add('next')
  assert.equal(await new Promise((resolve) => queue.work(({ value }) => resolve(value))), 'next')
  assert.match((await bench.run('odradek queue delete paged', '')).text, /running workers/)
  await queue.close()
  await succeeds('odradek queue delete paged')
  await eventually(async () => assert.doesNotMatch(await succeeds('odradek topic ls'), /paged/))
  assert.doesNotMatch(await succeeds('odradek group ls'), /paged/)
  await using admin = kafka.admin()
  await eventually(async () => {
    const [{ entries }] = (await admin.describeConfigs([{ type: 'GROUP', name: 'paged.jobs' }])).values()
    assert.ok(entries.values().every(({ source }) => source !== 'DYNAMIC_GROUP_CONFIG'))
  })
})

test('a queue whose topic of failed jobs was deleted is listed with that problem', async () => {
  await kafka.queue('halved').add('a')
  await kafka.admin().createTopics(['foreign.jobs'])
  await kafka.admin().deleteTopics(['halved.jobs.failed'])

  const { text, isSuccess } = await bench.run('odradek queue ls -o table', '')
  assert.equal(isSuccess, false)
  assert.match(text, /halved.*setUp\(\) create/s)
  assert.doesNotMatch(text, /foreign/)
  await kafka.admin().deleteTopics(['halved.jobs'])
})

test('the pages of a topic count and show its delayed records', async () => {
  await kafka.admin().createTopics([{ name: 'reminders', configs: { 'odradek.deliver.at.enable': true } }])
  const later = { value: 'tea', headers: { deliverAt: String(Date.now() + 86_400_000) } }
  await kafka.producer().sendBatch('reminders', [later, later])

  assert.match(await succeeds('GET /topics/reminders'), /Offsets<.*Delayed<\/a><\/dt><dd>2</s)
  assert.match(await succeeds('GET /topics/reminders/records'), /No record here is due yet.*2 delayed records.*tea/s)
})

test('a list of jobs that is too large for a response is refused with the limit that fits', async () => {
  await using queue = kafka.queue<string>('large', { partitions: 4 })
  const add = async (count: number) => {
    for (let added = 0; added < count; added++) await queue.add('x'.repeat(900_000), { key: 'one partition' })
  }
  await add(8)
  assert.equal((await queue.listWaiting()).length, 8, 'empty partitions leave their room to the full one')

  await add(12)
  await assert.rejects(queue.listWaiting(), /set limit to 19 or less/)
  assert.equal((await queue.listWaiting({ limit: 19 })).length, 19)
  assert.deepEqual(await queue.listDelayed(), [])
  await isRefused('odradek queue jobs large', /set limit to 19 or less/)
  assert.match(await succeeds('GET /queues/large'), /11 of 20 jobs.*Next/)
})

test('a dead letter of a share group does not send back the record that has its offset in a new topic', async () => {
  await kafka.admin().createTopics(['renewed', 'renewed.dlq'])
  await kafka.producer().send('renewed', { value: 'other' })
  const headers = { '__dlq.errors.topic': 'renewed', '__dlq.errors.partition': '0', '__dlq.errors.offset': '0' }
  const timestamp = Date.now() - 60_000
  await kafka.producer().sendBatch('renewed.dlq', [
    { value: 'failed', headers },
    { value: null, headers, timestamp }
  ])

  await succeeds('POST /topics/renewed.dlq/records/0/0/replay')
  assert.match(await succeeds('GET /topics/renewed/records/0/1'), /failed/)
  await isRefused('POST /topics/renewed.dlq/records/0/1/replay', /newer than its dead letter/)
})

test("a job is not added in the transaction of another cluster's producer", async () => {
  await using elsewhere = await startKafka()
  await using foreign = new Kafka({ brokers: elsewhere.bootstrapServers })
  await using queue = kafka.queue('local')

  const producer = foreign.producer({ transactionalId: 'shop' })
  const adding = producer.transaction((transaction) => queue.add('a', { transaction }))

  await assert.rejects(adding, /on the cluster of the queue local/)
})

test('failed jobs change neither the exit code nor the findings of the doctor', async (t) => {
  const healthy = await openBench()
  t.after(() => healthy.close())
  await healthy.kafka.queue('mail').setUp()
  await healthy.kafka.producer().send('mail.jobs.failed', { value: '1' })

  const report = await succeeds('odradek doctor -o text', healthy)
  assert.match(report, /notice: 1 queue has 1 failed job/)
  assert.match(report, /^No problems found\.\nThe cluster is healthy\.\n/)
  assert.match(await succeeds('odradek doctor -o json', healthy), /^(\[\]\s*)?notice: 1 queue has 1 failed job[^{]*$/)
  assert.match(await succeeds('odradek doctor -o text --ignore jobs-failed', healthy), /^No problems found/)
  const { findings, notices } = JSON.parse((await succeeds('GET /api/checkup', healthy)).slice('200 '.length))
  assert.deepEqual([findings, notices[0].examples], [[], ['mail']])

  await succeeds('odradek queue discard mail --all', healthy)
  assert.match(await succeeds('odradek doctor -o text', healthy), /^No problems found/)
})

test("a queue's group reports the pause, offers no change of its offsets, and keeps a skipped job", async () => {
  await using queue = kafka.queue<string>('held', { partitions: 1 })
  await queue.addMany([{ value: 'first' }, { value: 'second' }])
  await kafka.admin().alterShareGroupOffsets('held.jobs', [{ topic: 'held.jobs', partition: 0, offset: 0 }])
  await queue.pause()

  const page = await succeeds('GET /groups/held.jobs/checkup')
  assert.match(page, /Paused.*href="[^"]*\/queues\/held".*first/s)
  assert.doesNotMatch(page, /No obstacle|Skip it|dead letters|Reset this/)
  assert.doesNotMatch(await succeeds('GET /groups/held.jobs'), /Reset offsets|Delete this group/)
  assert.match(await succeeds('GET /api/groups/held.jobs/checkup'), /groups-queue-held.*is paused/)
  for (const line of [
    'odradek group reset held.jobs -t held.jobs --to end --dry-run',
    'GET /groups/held.jobs/reset?topic=held.jobs&to=end'
  ]) {
    assert.match(await succeeds(line), /deletes up to 2 unfinished jobs of the queue held/)
  }

  await succeeds('POST /groups/held.jobs/skip topic=held.jobs&partition=0&offset=0&deadLetterTopic=held.jobs.dlq')
  assert.equal(await queue.retryFailed('all'), 1)
  await eventually(async () => assert.deepEqual(await unfinished('held.jobs'), ['"second"', '"first"']))

  await queue.setLimits({ rate: { jobs: 1, perMs: 3_600_000 } })
  await queue.resume()
  const stop = new AbortController()
  const working = queue.work(() => {}, { signal: stop.signal })
  await eventually(async () =>
    assert.match(await succeeds('GET /api/groups/held.jobs/checkup'), /reached its rate limit of 1\/h/)
  )
  assert.doesNotMatch(await succeeds('GET /groups/held.jobs/checkup'), /No obstacle/)
  stop.abort()
  await working
})

test("the console links a job to its ticket's progress and result, which stay text", async () => {
  await using queue = kafka.queue<string, string>('exports', { results: {} })
  const ticket = await queue.submit('sales')
  const page = `/queues/exports/tickets/${ticket}`
  assert.ok((await succeeds('GET /queues/exports')).includes(`href="${page}"`))
  assert.ok((await succeeds('GET /api/queues/exports/jobs')).includes(ticket))

  const finish = Promise.withResolvers<string>()
  void queue.work((_, { progress }) => {
    progress('<b>half')
    return finish.promise
  })
  await eventually(async () => assert.match(await succeeds(`GET ${page}`), /Progress: .*&lt;b&gt;half/))
  finish.resolve('<i>sales.csv')
  await queue.result(ticket)
  assert.match(await succeeds(`GET ${page}`), /has completed.*&lt;i&gt;sales\.csv/s)
  assert.match(await succeeds('GET /queues/exports/tickets/other'), /has no such ticket/)
})

test('queue delete --results also deletes the results topic', async () => {
  await using queue = kafka.queue('archives', { results: {} })
  await using admin = kafka.admin()
  await queue.setUp()
  await succeeds('odradek queue delete archives --results')
  await eventually(async () => assert.ok(!(await admin.listTopics()).has('archives.jobs.results')))
})

test('priorities and groups are listed, counted and limited, and a job is cancelled only in its group', async () => {
  await using queue = kafka.queue<string>('tenants', { partitions: 2 })
  await queue.addMany([
    { value: 'plain' },
    { value: 'ungrouped', id: 'sync' },
    { value: 'urgent', priority: 7 },
    { value: 'of ann', id: 'sync', group: '<ann>', priority: 2 },
    { value: 'of bob', id: 'sync', group: 'bob' },
    { value: 'later', group: 'bob', delayMs: 86_400_000 }
  ])

  assert.match(await succeeds('odradek queue priorities tenants -o table'), /7 +1\n *2 +1\n *0 +3\n/)
  assert.match(await succeeds('odradek queue groups tenants -o table'), /bob +1 +0 +1\n<ann> +1 +0 +0\n/)
  assert.match(await succeeds('odradek queue jobs tenants -o table'), /sync +<ann> +2 +waiting/)
  assert.match(await succeeds('GET /api/queues/tenants/breakdown'), /"groupCount": ?2/)
  assert.match(await succeeds('GET /queues/tenants?state=breakdown'), /Priority.*Group.*bob.*ann/s)
  const page = await succeeds('GET /queues/tenants')
  assert.match(page, /name="group" value="bob"/)
  assert.doesNotMatch(page, /<ann>/)

  await succeeds('odradek queue cancel tenants sync --group <ann>')
  await succeeds('POST /queues/tenants/cancel id=sync&group=bob')
  assert.match(await succeeds('POST /api/queues/tenants/cancel {"id":"sync","group":"bob"}'), /"hadJob": ?false/)
  assert.deepEqual((await queue.listWaiting()).map(({ value }) => value).sort(), ['plain', 'ungrouped', 'urgent'])

  assert.match(await succeeds('odradek queue limit tenants --concurrency-per-group 3'), /"concurrencyPerGroup": ?3/)
  assert.match(await succeeds('GET /queues/tenants'), /Limit per group: 3/)
  await succeeds('POST /api/queues/tenants/limits {"concurrencyPerGroup":2}')
  assert.match(await succeeds('odradek queue ls tenants'), /"concurrencyPerGroup": ?2/)
  await succeeds('POST /queues/tenants/limits concurrency=&concurrencyPerGroup=&rate=')
  assert.equal((await queue.limits()).concurrencyPerGroup, null)
})

test('a job that waits for its retry is cancelled, and a running one is not', async () => {
  await using queue = kafka.queue<string>('backoff')
  await queue.addMany(['command', 'page'].map((id) => ({ value: id, id })))
  const stop = new AbortController()
  const failures: unknown[] = []
  await queue.work(() => Promise.reject(new Error('The service is down')), {
    backoff: { initialMs: 3_600_000 },
    onFailure: (error) => failures.push(error) === 2 && stop.abort(),
    signal: stop.signal
  })

  const { promise: gate, resolve: finish } = Promise.withResolvers<void>()
  await queue.add('running', { id: 'running' })
  await new Promise((started) => {
    void queue.work((job) => {
      started(job)
      return gate
    })
  })
  try {
    assert.equal(await succeeds('odradek queue cancel backoff command'), 'cancelled the pending job of command\n')
    assert.match(await succeeds('GET /queues/backoff?state=delayed'), /name="id" value="page"/)
    await succeeds('POST /queues/backoff/cancel id=page&state=delayed')
    assert.match(
      await succeeds('POST /api/queues/backoff/cancel {"id":"running"}'),
      /"hadJob": ?false.*"isRunning": ?true/s
    )
    assert.deepEqual(
      (await queue.listWaiting()).map(({ value }) => value),
      ['running']
    )
  } finally {
    finish()
  }
})
