// The control channel against a model. The brokers are observed through their ports, with a hand-written request.
import assert from 'node:assert/strict'
import { connect } from 'node:net'
import { PassThrough } from 'node:stream'
import { test } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import { BrokerServer } from '@odradek/broker'
import { testSeeds } from '@odradek/testkit'
import { serveChannel } from '../src/test-host/channel.ts'

interface Reply {
  id: unknown
  protocol?: number
  result: Record<string, unknown>
  error?: { code: string; message: string }
}

/** Writes each line in two pieces, with a random line ending, byte order mark and blank line. */
function openChannel(random: Prng) {
  const input = new PassThrough({ objectMode: true })
  const waiting = new Map<unknown, (reply: Reply) => void>()
  const expect = (id: unknown) => new Promise<Reply>((resolve) => waiting.set(id, resolve))
  const greeting = expect(undefined)
  const served = serveChannel({
    input,
    async write(line) {
      const reply: Reply = JSON.parse(line)
      const resolve = waiting.get(reply.id)
      assert.ok(resolve, `an unexpected reply: ${line}`)
      waiting.delete(reply.id)
      resolve(reply)
    }
  })

  const send = (line: string | Buffer, id: unknown): Promise<Reply> => {
    const parts = [random.pick(['', '\uFEFF', ' \r\n']), line, random.pick(['\n', '\r\n'])]
    const bytes = Buffer.concat(parts.map((part) => Buffer.from(part)))
    const cut = random.below(bytes.length)
    const reply = expect(id)
    input.write(bytes.subarray(0, cut))
    input.write(bytes.subarray(cut))
    return reply
  }
  let calls = 0
  const call = (method: string, params: object): Promise<Reply> => {
    const id = random.pick([++calls, `é${calls}`])
    return send(JSON.stringify({ id, method, params }), id)
  }
  const succeed = async (method: string, params: object) => {
    const { result, error } = await call(method, params)
    assert.equal(error, undefined, method)
    return result
  }
  return { greeting, send, call, succeed, end: () => input.end() && served }
}

type Channel = ReturnType<typeof openChannel>

/** Asks for all topics with Metadata v1. Returns their sorted names, or how the connection ended. */
function probe(port: number): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1')
    socket.write(Buffer.from('0000000f0003000100000007000170ffffffff', 'hex'))
    socket.on('error', () => resolve('refused')).on('close', () => resolve('closed'))
    socket.on('data', (bytes) => {
      resolve((bytes.toString('latin1').match(/topic-\d+-/g) ?? []).sort().join())
      socket.destroy()
    })
  })
}

interface Model {
  kafka: number
  port: number
  state: 'running' | 'stopped' | 'closed'
  topics: Set<string>
  faults: { fault: unknown; left: number; count: number }[]
  isDiskFull: boolean
  advancedMs: number
}

async function start(channel: Channel): Promise<Model> {
  const { kafka, bootstrapServers } = await channel.succeed('startKafka', { topics: ['topic-0-'], port: null })
  const port = Number(String(bootstrapServers).split(':')[1])
  const topics = new Set(['topic-0-'])
  return { kafka: Number(kafka), port, state: 'running', topics, faults: [], isDiskFull: false, advancedMs: 0 }
}

function expectedProbe(model: Model): string {
  if (model.state !== 'running') return 'refused'
  const fault = model.faults.find(({ left }) => left > 0)
  if (fault === undefined) return [...model.topics].sort().join()
  fault.left--
  fault.count++
  return 'closed'
}

const steps: Record<string, (channel: Channel, model: Model, random: Prng) => Promise<void>> = {
  async createTopics({ call }, model, random) {
    if (model.isDiskFull) return
    const name = `topic-${random.below(9)}-`
    const { error } = await call('createTopics', { kafka: model.kafka, topics: [random.pick([name, { name }])] })
    assert.equal(error?.code, model.state === 'running' ? undefined : 'BROKER_NOT_RUNNING')
    if (error === undefined) model.topics.add(name)
  },
  async inject({ succeed }, { kafka, faults, state }, random) {
    if (state !== 'running') return
    const fault = { close: 'before', times: random.between(1, 3), clientId: 'p' }
    const result = await succeed('inject', { kafka, broker: random.pick([1, null]), api: 'Metadata', fault })
    faults.push({ fault: result.fault, left: fault.times, count: 0 })
  },
  async removeFault({ succeed }, { kafka, faults }) {
    const last = faults.at(-1)
    if (last === undefined) return
    assert.deepEqual(await succeed('removeFault', { kafka, fault: last.fault }), { count: last.count })
    last.left = 0
  },
  async pauseAndResume({ succeed }, model) {
    if (model.state !== 'running') return
    await succeed('pause', { kafka: model.kafka })
    const response = probe(model.port)
    assert.equal(await Promise.race([response, new Promise((resolve) => setTimeout(resolve, 20, 'held'))]), 'held')
    await succeed('resume', { kafka: model.kafka })
    assert.equal(await response, expectedProbe(model))
  },
  async stopOrStart({ succeed }, model) {
    if (model.isDiskFull) return
    await succeed(model.state === 'running' ? 'stop' : 'start', { kafka: model.kafka })
    model.state = model.state === 'running' ? 'stopped' : 'running'
    for (const fault of model.faults) fault.left = 0
  },
  async setDiskFull({ succeed }, model, random) {
    model.isDiskFull = random.chance(0.3)
    await succeed('setDiskFull', { kafka: model.kafka, isDiskFull: model.isDiskFull })
  },
  async advanceClock({ succeed }, model) {
    await succeed('advanceClock', { kafka: model.kafka, ms: 500 })
    model.advancedMs += 500
  },
  async close({ succeed }, model, random) {
    if (model.isDiskFull || random.chance(0.5)) return
    await Promise.all([succeed('close', { kafka: model.kafka }), succeed('close', { kafka: model.kafka })])
    model.state = 'closed'
  }
}

async function compare({ call, succeed }: Channel, model: Model): Promise<void> {
  const { kafka } = model
  const beforeMs = Date.now()
  const { result, error } = await call('describe', { kafka })
  if (model.state === 'closed') return assert.equal(error?.code, 'BROKER_NOT_RUNNING')

  assert.equal(result.isDiskFull, model.isDiskFull)
  // Real time that passes during an advance counts towards it.
  const nowMs = Number(result.nowMs)
  assert.ok(nowMs >= beforeMs && nowMs <= Date.now() + model.advancedMs + 1, 'only its own advances move a clock')
  assert.equal(await probe(model.port), expectedProbe(model))
  for (const { fault, count } of model.faults)
    assert.deepEqual(await succeed('faultCount', { kafka, fault }), { count })
}

const malformed = ['{"id":', 'null', '[1]', '{"id":{}}', '{}', Buffer.from([0x22, 0xff, 0x22]), ' '.repeat(2 ** 20 + 1)]

for (const seed of testSeeds(3)) {
  test(`clusters follow their own requests, among concurrent and malformed ones (seed ${seed})`, async () => {
    const random = createPrng(seed)
    const channel = openChannel(random)
    assert.equal((await channel.greeting).protocol, 1)
    const models = await Promise.all(Array.from({ length: random.between(2, 3) }, () => start(channel)))

    try {
      for (let round = 0; round < 15; round++) {
        const chosen = models.map(() => random.pick(Object.values(steps)))
        const refusal = channel.send(random.pick(malformed), null)
        await Promise.all(models.map((model, index) => chosen[index](channel, model, random.fork(`${round} ${index}`))))
        assert.equal((await refusal).error?.code, 'INPUT_INVALID')

        for (const model of models) await compare(channel, model)
        const closed = models.filter(({ state }) => state === 'closed')
        for (const model of closed) assert.equal(await probe(model.port), 'refused')
        for (const model of closed) models[models.indexOf(model)] = await start(channel)
      }
    } finally {
      await channel.end()
    }
    for (const { port } of models) assert.equal(await probe(port), 'refused')
  })
}

test('a wrong request gets the cause, and requests may follow startKafka without waiting for it', async () => {
  const { call, succeed, end } = openChannel(createPrng(1))
  const rows: [string, object, string, RegExp][] = [
    ['pouse', {}, 'INPUT_INVALID', /did you mean pause/],
    ['constructor', {}, 'INPUT_INVALID', /no method/],
    ['startKafka', { topic: [] }, 'CONFIG_INVALID', /did you mean topics/],
    ['startKafka', { topics: [null] }, 'CONFIG_INVALID', /topics\[0\] must be an object/],
    ['startKafka', { port: '9092' }, 'CONFIG_INVALID', /port must be a whole number/],
    ['startKafka', { port: 99_999 }, 'CONFIG_INVALID', /port must be a whole number from 0 to 65535/],
    ['startKafka', { config: { 'num.partitions': 'many' } }, 'CONFIG_INVALID', /num\.partitions/],
    ['pause', {}, 'CONFIG_INVALID', /kafka must be/],
    ['pause', { kafka: 99 }, 'CONFIG_INVALID', /no kafka 99/],
    ['pause', { kafka: 1, broker: 2 }, 'CONFIG_INVALID', /no broker 2/],
    ['inject', { kafka: 1, api: 'Produse', fault: {} }, 'CONFIG_INVALID', /did you mean Produce/],
    ['faultCount', { kafka: 1, fault: 1 }, 'CONFIG_INVALID', /no fault 1/],
    ['advanceClock', { kafka: 1, ms: -1 }, 'CONFIG_INVALID', /0 or more/],
    ['createTopics', { kafka: 1, topics: ['a b'] }, 'TOPIC_NOT_CREATED', /a b/]
  ]
  try {
    const started = succeed('startKafka', {})
    const replies = await Promise.all(rows.map(([method, params]) => call(method, params)))
    assert.equal((await started).kafka, 1)
    for (const [index, [method, , code, message]] of rows.entries()) {
      assert.equal(replies[index].error?.code, code, method)
      assert.match(replies[index].error?.message ?? '', message)
    }

    await succeed('setMetadataDelay', { kafka: 1, metadataDelayMs: 600_000 })
    assert.equal((await succeed('describe', { kafka: 1 })).metadataDelayMs, 600_000)
    const created = succeed('createTopics', { kafka: 1, topics: ['late'] })
    await succeed('setMetadataDelay', { kafka: 1, metadataDelayMs: 0 })
    await created
  } finally {
    await end()
  }
})

test('a halted broker fails the calls of its own cluster, and close still frees its port', async (t) => {
  // No request causes an internal error, so the test needs the world of the broker.
  const starts = t.mock.method(BrokerServer, 'start').mock
  const channel = openChannel(createPrng(1))
  try {
    const halted = await start(channel)
    const healthy = await start(channel)
    starts.calls[0].arguments[0]?.world.halt('a bug', 'the cause')

    for (const method of ['describe', 'close']) {
      const { error } = await channel.call(method, { kafka: halted.kafka })
      assert.equal(error?.code, 'BROKER_HALTED', method)
      assert.match(error?.message ?? '', /a bug/)
    }
    assert.equal(await probe(halted.port), 'refused')
    await compare(channel, healthy)
  } finally {
    await channel.end()
  }
})
