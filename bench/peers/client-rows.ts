// The rows of the client: sending, consuming, the turns of the event loop, and the serdes.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { startFakeRegistry } from '../../packages/libraries/schema-registry/test/fake-registry.ts'
import { CONFLUENT_VERSIONS, confluentClientFolder, registryClientsFolder } from '../../test/support/toolchains.ts'
import { alternate, type Figure, type Party, type Round, type Row } from '../rounds.ts'
import { countRecords, createReadyTopic } from '../support.ts'
import { packageVersion } from '../versions.ts'
import { createId, createLargeOrder, pickOrder } from './orders.ts'
import { fillTopic, listParties, type Setup, setUp, startNodeWorker } from './setup.ts'

const PARTITIONS = 12

const VERSIONS: Record<string, () => string> = {
  Platformatic: () => packageVersion('@platformatic/kafka'),
  kafkajs: () => packageVersion('kafkajs'),
  Confluent() {
    const client = packageVersion('@confluentinc/kafka-javascript', join(confluentClientFolder(), '../../..'))
    return `${client} with librdkafka ${CONFLUENT_VERSIONS.librdkafka}`
  }
}

function startClient({ brokers, stack }: Setup, party: Party, records = 0) {
  const peerFolder = party.name === 'Confluent' ? confluentClientFolder() : undefined
  return stack.use(startNodeWorker('client.ts', { party, brokers, records, peerFolder }))
}

const SENDS = {
  single: 'send: 200 callers await single records',
  batch: 'send: 500 records in a call',
  wide: 'send: the same to 1,000 partitions'
}

export const sendRow = (name: keyof typeof SENDS, peers: readonly string[]): Row => ({
  seconds: 35,
  install: () => peers.map((peer) => VERSIONS[peer]()),
  async measure(plan, stack) {
    const setup = await setUp(plan, stack)
    const partitions = name === 'wide' ? 1000 : PARTITIONS
    await createReadyTopic({ bootstrapServers: setup.brokers }, 'orders', partitions)
    const parties = new Map<string, Round>()
    let sent = 0
    for (const party of listParties(plan, peers)) {
      const worker = startClient(setup, party)
      parties.set(party.name, async () => {
        const { count, microseconds } = await worker.measure(name)
        sent += count
        return [['client', SENDS[name], microseconds]]
      })
    }
    const lines = await alternate(plan, parties, { warmUps: 8, rounds: 11 })
    assert.equal(await countRecords(setup.kafka, 'orders', partitions), sent)
    return lines
  }
})

const BACKLOGS = {
  plain: { label: 'consume: an async handler', records: 250_000, seconds: 60, createValue: pickOrder },
  recommended: {
    label: 'consume: with `retry`, `deadLetter`, `timeoutMs` and `read_committed`',
    records: 250_000,
    seconds: 15,
    createValue: pickOrder
  },
  large: { label: 'consume: records of 500 KB', records: 300, seconds: 35, createValue: createLargeOrder }
}

export const consumeRow = (name: keyof typeof BACKLOGS, peers: readonly string[]): Row => ({
  seconds: BACKLOGS[name].seconds,
  install: () => peers.map((peer) => VERSIONS[peer]()),
  async measure(plan, stack) {
    const setup = await setUp(plan, stack)
    const { label, createValue } = BACKLOGS[name]
    const records = Math.ceil(BACKLOGS[name].records * plan.scale)
    const createFields = (index: number) => ({ key: pickOrder(index).customer, value: createValue(index) })
    await fillTopic(setup.kafka, { name: 'orders', numPartitions: PARTITIONS, records, createFields })
    const parties = new Map<string, Round>()
    for (const party of listParties(plan, peers)) {
      const worker = startClient(setup, party, records)
      parties.set(party.name, async () => {
        const { microseconds, peakMegabytes } = await worker.measure(name)
        return [
          ['client', label, microseconds],
          ['client-memory', label, peakMegabytes]
        ]
      })
    }
    return await alternate(plan, parties, { warmUps: 1, rounds: 5 })
  }
})

const STALLS = [
  ['run', 'none', '`run`'],
  ['run', 'zstd', '`run`, zstd'],
  ['stream', 'none', '`stream`'],
  ['eachMessage', 'lz4', '`eachMessage` of the kafkajs API, lz4']
] as const

/** Each measurement has a new process, because code that is not compiled yet has the longest turns. */
export const stallsRow: Row = {
  seconds: 35,
  install: () => [],
  async measure(plan, stack) {
    const { brokers, kafka } = await setUp(plan, stack)
    const records = Math.ceil(200_000 * plan.scale)
    const createFields = (id: number) => ({ key: createId(id), value: { id, note: createId(id).repeat(5) } })
    for (const codec of new Set(STALLS.map(([, each]) => each))) {
      await fillTopic(kafka, { name: codec, numPartitions: PARTITIONS, records, compressionType: codec, createFields })
    }
    const parties = new Map<string, Round>()
    for (const party of plan.builds) {
      parties.set(party.name, async () => {
        const figures: Figure[] = []
        for (const [name, topic, label] of STALLS) {
          await using worker = startNodeWorker('stalls.ts', { party, brokers, records, topic })
          figures.push(['consumer-stalls', label, Number((await worker.measure(name)).turnMs)])
        }
        return figures
      })
    }
    return await alternate(plan, parties, { rounds: 5 })
  }
}

const FORMATS = { json: 'JSON with a 64-bit integer', avro: 'Avro', protobuf: 'Protobuf', jsonSchema: 'JSON Schema' }

export const serdesRow = (format: keyof typeof FORMATS): Row => ({
  seconds: 12,
  install: () => [packageVersion('@kafkajs/confluent-schema-registry', registryClientsFolder())],
  async measure(plan, stack) {
    const registryUrl = stack.use(await startFakeRegistry()).url
    const parties = new Map<string, Round>()
    for (const party of listParties(plan, [format === 'json' ? 'plain JSON' : "kafkajs's registry client"])) {
      const load = { party, brokers: '', records: 0, topic: format, registryUrl, peerFolder: registryClientsFolder() }
      const worker = stack.use(startNodeWorker('serdes.ts', load))
      parties.set(party.name, async () => [
        ['serdes', `${FORMATS[format]}: write`, (await worker.measure('write')).microseconds],
        ['serdes', `${FORMATS[format]}: read`, (await worker.measure('read')).microseconds]
      ])
    }
    return await alternate(plan, parties, { warmUps: 5, rounds: 11 })
  }
})
