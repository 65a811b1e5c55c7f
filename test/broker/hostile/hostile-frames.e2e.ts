// Sends malformed frames, headers and bodies to a real broker process.
import assert from 'node:assert/strict'
import {
  ApiVersionsRequest,
  ApiVersionsResponse,
  decodeResponseHeader,
  ErrorCode,
  encodeRequestFrame,
  MetadataResponse
} from '@odradek/protocol'
import { hostileSuite, type Victim } from '../../support/hostile.ts'
import { frameOf, int16, int32, RawClient } from '../../support/raw-client.ts'

/** It holds for the other rows too, whose frames must not reach it. The default is 30 seconds. */
const FRAME_DEADLINE_MS = 5_000
const { row } = hostileSuite({ 'odradek.frame.timeout.ms': String(FRAME_DEADLINE_MS) })

const nullClientId = Buffer.from([0xff, 0xff])
/** Metadata in a version without and with flexible fields. */
const metadataV1 = (body: Buffer, clientId = nullClientId) => frameOf(3, 1, Buffer.concat([int32(7), clientId, body]))
const metadataV9 = (body: Buffer) => frameOf(3, 9, Buffer.concat([int32(7), nullClientId, Buffer.from([0]), body]))
const noTopics = int32(0)

async function isAnswered(victim: Victim, frame: Buffer, version: number): Promise<boolean> {
  const attacker = await victim.connect()
  attacker.sendFrame(frame)
  const response = await attacker.response(MetadataResponse, version)
  attacker.close()
  return response.correlationId === 7
}

for (const size of [-1, -2147483648, 104857601, 2147483647, 0]) {
  row(`a frame of size ${size} closes the connection`, async (victim) => {
    assert.equal(await victim.isClosedBy(int32(size)), true)
  })
}

row(
  'an announced size reserves no memory',
  async (victim) => {
    const attackers = await Promise.all(Array.from({ length: 50 }, () => victim.connect()))
    for (const attacker of attackers) attacker.send(int32(104857600), Buffer.alloc(10))
    await victim.servesAll()
    for (const attacker of attackers) attacker.close()
  },
  // Apache Kafka allocates the memory immediately: 5 GB here
  { isOurs: true }
)

row(
  'a frame that arrives byte by byte ends at the deadline',
  async (victim) => {
    const attacker = await RawClient.connect(victim.broker.port, { answerTimeoutMs: FRAME_DEADLINE_MS * 3 })
    const started = performance.now()
    attacker.send(int32(100_000_000))
    const drip = setInterval(() => attacker.send(Buffer.alloc(1)), 100)
    try {
      assert.equal(await attacker.isEndedByBroker(), true)
      const elapsedMs = performance.now() - started
      assert.ok(
        elapsedMs >= FRAME_DEADLINE_MS * 0.9 && elapsedMs < FRAME_DEADLINE_MS * 3,
        `closed after ${elapsedMs} ms`
      )
    } finally {
      clearInterval(drip)
    }
  },
  { isOurs: true }
)

row('frames truncated by the end or reset of a connection are dropped, without a log line for each', async (victim) => {
  const outputBefore = victim.broker.output().length
  for (let round = 0; round < 100; round++) {
    const [ended, reset] = await Promise.all([victim.connect(), victim.connect()])
    for (const attacker of [ended, reset]) attacker.send(int32(1000), Buffer.alloc(500))
    ended.socket.end()
    reset.socket.resetAndDestroy()
    assert.equal(await ended.isEndedByBroker(), true)
  }
  if (victim.broker.kind === 'odradek') assert.ok(victim.broker.output().slice(outputBefore).split('\n').length < 20)
})

for (const [what, bytes] of [
  ['HTTP', Buffer.from('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n')],
  ['a TLS hello', Buffer.from('16030100f8010000f40303', 'hex')],
  ['an SSH banner', Buffer.from('SSH-2.0-OpenSSH_9.9\r\n')]
] as const) {
  row(`${what} closes the connection`, async (victim) => {
    assert.equal(await victim.isClosedBy(bytes), true)
  })
}

row('unknown API keys close the connection', async (victim) => {
  for (const key of [999, -1, 4, 5, 6, 7, 32767])
    assert.equal(await victim.isClosedByFrame(frameOf(key, 0)), true, `key ${key}`)
})

row('versions out of range close the connection', async (victim) => {
  for (const [key, version] of [
    [3, 99],
    [3, -1],
    [0, 2],
    [1, 3],
    [1, 99],
    [22, 6]
  ])
    assert.equal(await victim.isClosedByFrame(frameOf(key, version)), true, `key ${key} version ${version}`)
})

row('ApiVersions of an unknown version is answered in version 0, with the ranges', async (victim) => {
  const attacker = await victim.connect()
  attacker.sendFrame(
    frameOf(18, 99, Buffer.concat([int32(77), nullClientId, Buffer.from([0]), Buffer.from('a body of the future')]))
  )
  const { correlationId, body } = await attacker.response(ApiVersionsResponse, 0)
  assert.equal(correlationId, 77)
  assert.equal(body.errorCode, ErrorCode.UNSUPPORTED_VERSION)
  assert.deepEqual(
    body.apiKeys.filter(({ apiKey }) => apiKey === 18),
    [{ apiKey: 18, minVersion: 0, maxVersion: victim.broker.kind === 'odradek' ? 5 : 4 }]
  )
  await victim.serves(attacker)
  attacker.close()
})

row('APIs between controllers and brokers are not served to clients', async (victim) => {
  for (const key of [52, 53, 54, 56, 58, 59, 62, 63, 67, 70, 80, 82])
    assert.equal(await victim.isClosedByFrame(frameOf(key, 0)), true, `key ${key}`)
})

row('invalid names of client software are refused, and the connection stays open', async (victim) => {
  const attacker = await victim.connect()
  for (const [clientSoftwareName, clientSoftwareVersion] of [
    ['', '1'],
    ['name', ''],
    ['a name', '1'],
    ['-name', '1'],
    ['name\r\n[2026-01-01 00:00:00,000] ERROR forged', '1'],
    ['n'.repeat(20_000), '1\u0000'],
    [`${'a-'.repeat(15_000)}!`, '1']
  ]) {
    const response = await attacker.call(ApiVersionsRequest, ApiVersionsResponse, 3, {
      clientSoftwareName,
      clientSoftwareVersion
    })
    assert.equal(response.errorCode, ErrorCode.INVALID_REQUEST, JSON.stringify(clientSoftwareName.slice(0, 40)))
  }
  await victim.serves(attacker)
  attacker.close()
})

row('a client id may be null or invalid UTF-8', async (victim) => {
  assert.equal(await isAnswered(victim, metadataV1(noTopics), 1), true)
  assert.equal(
    await isAnswered(victim, metadataV1(noTopics, Buffer.concat([int16(3), Buffer.from([0xc3, 0x28, 0xff])])), 1),
    true
  )
})

row('a client id longer than the remaining bytes closes the connection', async (victim) => {
  assert.equal(await victim.isClosedByFrame(metadataV1(Buffer.from('A'), int16(32767))), true)
  assert.equal(await victim.isClosedByFrame(frameOf(3, 1, Buffer.alloc(0))), true)
})

row(
  'a client id of length -2 closes the connection',
  async (victim) => assert.equal(await victim.isClosedByFrame(metadataV1(noTopics, int16(-2))), true),
  { isOurs: true }
)

row('a client id cannot forge a line of the log', async (victim) => {
  const forged = Buffer.from('x\r\n[2026-01-01 00:00:00,000] FATAL forged-by-client-id')
  const attacker = await victim.connect()
  attacker.sendFrame(metadataV1(int32(99), Buffer.concat([int16(forged.length), forged])))
  assert.equal(await attacker.isEndedByBroker(), true)
  await victim.servesAll()
  if (victim.broker.kind === 'odradek')
    assert.doesNotMatch(victim.broker.output(), /^\[2026-01-01 00:00:00,000\] FATAL forged/m)
})

row('varints without an end close the connection', async (victim) => {
  assert.equal(await victim.isClosedByFrame(metadataV9(Buffer.alloc(12, 0xff))), true)
  assert.equal(await victim.isClosedByFrame(metadataV9(Buffer.from([0x80, 0x80, 0x80, 0x80, 0x80, 0x00]))), true)
})

row('whole numbers beyond 2^53 are answered', async (victim) => {
  const commit = (retentionMs: string) => {
    const member = Buffer.concat([int16(1), Buffer.from('g'), int32(-1), int16(0)])
    return frameOf(8, 2, Buffer.concat([int32(7), nullClientId, member, Buffer.from(retentionMs, 'hex'), int32(0)]))
  }
  const topic = Buffer.concat([int32(1), int16(7), Buffer.from('healthy'), int32(1), int32(0)])
  const listOffsets = (timestamp: string) =>
    frameOf(2, 1, Buffer.concat([int32(7), nullClientId, int32(-1), topic, Buffer.from(timestamp, 'hex')]))
  for (const number of ['1000000000000000', '7ffffffffffffffe', '7fffffffffffffff', '8000000000000000']) {
    for (const frame of [commit(number), listOffsets(number)]) {
      const attacker = await victim.connect()
      attacker.sendFrame(frame)
      assert.ok((await attacker.nextFrame()) !== undefined, frame.toString('hex'))
      attacker.close()
    }
  }
})

row('arrays longer than the remaining bytes close the connection', async (victim) => {
  for (let round = 0; round < 20; round++) {
    assert.equal(await victim.isClosedByFrame(metadataV1(int32(2147483647))), true)
    assert.equal(await victim.isClosedByFrame(metadataV9(Buffer.from([0xff, 0xff, 0xff, 0xff, 0x07]))), true)
  }
})

row('null in a field that is not nullable closes the connection', async (victim) => {
  assert.equal(await victim.isClosedByFrame(metadataV1(Buffer.concat([int32(1), int16(-1)]))), true)
  assert.equal(await victim.isClosedByFrame(metadataV9(Buffer.from([2, 0, 0, 1, 0, 0, 0]))), true)
  // the array of topics of CreateTopics
  assert.equal(
    await victim.isClosedByFrame(
      frameOf(19, 2, Buffer.concat([int32(7), nullClientId, int32(-1), int32(1), Buffer.from([0])]))
    ),
    true
  )
})

row('strings and bytes longer than the remaining bytes close the connection', async (victim) => {
  assert.equal(
    await victim.isClosedByFrame(metadataV1(Buffer.concat([int32(1), int16(32767), Buffer.from('A')]))),
    true
  )
  // a compact string of 40,000 bytes, all of them there
  const tooLong = Buffer.concat([
    Buffer.from([2]),
    Buffer.from([0xc1, 0xb8, 0x02]),
    Buffer.alloc(40_000, 'a'),
    Buffer.from([0, 1, 0, 0, 0])
  ])
  assert.equal(await victim.isClosedByFrame(metadataV9(tooLong)), true)
  // the records of Produce
  const produce = Buffer.concat([
    int32(7),
    nullClientId,
    int16(-1),
    int16(1),
    int32(1000),
    int32(1),
    int16(1),
    Buffer.from('t')
  ])
  const partition = Buffer.concat([int32(1), int32(0), int32(2147483647), Buffer.alloc(10)])
  assert.equal(await victim.isClosedByFrame(frameOf(0, 7, Buffer.concat([produce, partition]))), true)
})

row(
  'unknown tagged fields are skipped, even a million and repeated ones; those with a wrong size close the connection',
  async (victim) => {
    const tagged = (tags: Buffer) => metadataV9(Buffer.concat([Buffer.from([1, 1, 0, 0]), tags]))
    assert.equal(await isAnswered(victim, tagged(Buffer.from([1, 77, 3, 1, 2, 3])), 9), true)
    assert.equal(await isAnswered(victim, tagged(Buffer.from([2, 77, 1, 1, 77, 1, 1])), 9), true)
    assert.equal(await victim.isClosedByFrame(tagged(Buffer.from([1, 77, 100, 1]))), true)
    const million = Buffer.concat([Buffer.from([0xc0, 0x84, 0x3d]), Buffer.alloc(2_000_000)])
    const attacker = await victim.connect()
    attacker.sendFrame(tagged(million))
    // more objects than one message may make; Apache Kafka makes them
    assert.equal((await attacker.nextFrame()) === undefined, victim.broker.kind === 'odradek')
    attacker.close()
  }
)

row('bytes after the body are ignored', async (victim) => {
  assert.equal(await isAnswered(victim, metadataV1(Buffer.concat([noTopics, Buffer.from('trailing')])), 1), true)
})

row(
  '100,000 requests of a peer that does not read take no memory, do not slow down other clients, and are answered in order when it reads',
  async (victim) => {
    const attacker = await victim.connect()
    attacker.socket.pause()
    const total = 100_000
    const frames = Array.from({ length: total }, (_, index) =>
      Buffer.concat(encodeRequestFrame(ApiVersionsRequest, { apiVersion: 0, correlationId: index, clientId: null }, {}))
    )
    const bytesBefore = await victim.liveBytes()
    attacker.socket.write(Buffer.concat(frames))
    for (let round = 0; round < 50; round++) await victim.serves(victim.client)
    const heldBytes = (await victim.liveBytes()) - bytesBefore
    // All responses together have over 40 MiB.
    assert.ok(heldBytes < 20 << 20, `the broker holds ${heldBytes} bytes for the peer`)
    attacker.socket.resume()
    await readInOrder(attacker, total)
    attacker.close()
  },
  { liveGrowthMax: 20 << 20 }
)

async function readInOrder(attacker: RawClient, total: number): Promise<void> {
  for (let index = 0; index < total; index++) {
    const frame = await attacker.nextFrame()
    assert.ok(frame !== undefined, `closed after ${index} answers`)
    const { correlationId } = decodeResponseHeader(frame, { apiKey: 18, apiVersion: 0 })
    if (correlationId !== index) assert.equal(correlationId, index)
  }
}
