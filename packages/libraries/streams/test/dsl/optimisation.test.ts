// Merged repartition topics behind operators that change values.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { json, string, topic } from 'odradek'
import { type FixedKeyProcessorContext, type FixedKeyRecord, StreamsBuilder, TopologyTestDriver } from 'odradek/streams'
import { buildRandomTopology, runRandomTopology } from './random-optimisation.ts'

interface Sale {
  readonly customer: string
  readonly item: string
}

const text = { key: string(), value: string() }
const sales = topic('sales', { key: string(), value: json<Sale>() })
const baskets = topic('baskets', text)
const ALL = { topologyOptimization: 'all' }

function pickItem() {
  let context: FixedKeyProcessorContext<string, string>
  return {
    init(given: typeof context) {
      context = given
    },
    process: (record: FixedKeyRecord<string, Sale>) => context.forward(record.withValue(record.value.item))
  }
}

function byCustomer() {
  const builder = new StreamsBuilder()
  return { builder, stream: builder.stream(sales).selectKey((_, sale) => sale.customer) }
}

test('the repartition topic gets the values that processValues returns', () => {
  const { builder, stream } = byCustomer()
  stream
    .processValues(pickItem)
    .groupByKey(text)
    .reduce((items, item) => `${items}+${item}`, { caching: false })
    .toStream()
    .to(baskets)

  const driver = new TopologyTestDriver(builder.build(ALL))
  for (const item of ['tea', 'cake']) driver.createInputTopic(sales).pipeInput('till', { customer: 'c', item })
  assert.deepEqual(driver.createOutputTopic(baskets).readValuesToList(), ['tea', 'tea+cake'])
})

test('repartition topics stay behind a processor, with or without the option', () => {
  for (const method of ['process', 'processValues'] as const) {
    const topics = [ALL, { ...ALL, repartitionAfterProcessors: true }].map((options) => {
      const { builder, stream } = byCustomer()
      const supplier = () => ({ process() {} })
      for (const name of ['first', 'second']) {
        if (method === 'process') stream.process(supplier).groupByKey({ name }).count()
        else stream.processValues(supplier).groupByKey({ name }).count()
      }
      return [...new Set(String(builder.build(options).describe()).match(/\w+(?=-repartition)/g))].sort()
    })
    assert.deepEqual(
      topics,
      [
        ['first', 'second'],
        ['first', 'second']
      ],
      method
    )
  }
})

test('repartitionAfterProcessors cannot be turned off', () => {
  assert.throws(() => byCustomer().builder.build({ repartitionAfterProcessors: false }), /cannot be false/)
})

const SEEDS = Array.from({ length: 400 }, (_, seed) => seed)

test('optimization does not change the results of random topologies', () => {
  for (const seed of SEEDS)
    assert.deepEqual(runRandomTopology(seed, 'all'), runRandomTopology(seed, 'none'), `seed ${seed}`)
})

test('random optimized topologies keep the nodes and topics that they had in 0.10', () => {
  const digest = (parts: string[]) => createHash('sha256').update(parts.join('')).digest('hex').slice(0, 16)
  const isAdded = (text: string) => text.includes('-merge-repartition')
  const listNames = (description: string) =>
    [...new Set(description.match(/(?<=(Source|Processor|Sink): )\S+|(?<=(topics?|stores): \[?)[^\])]+/g))]
      .filter((name) => !isAdded(name))
      .sort()
      .join()

  const descriptions = SEEDS.map((seed) => String(buildRandomTopology(seed, 'all').topology.describe()))
  assert.equal(digest(descriptions.map(listNames)), 'aea8ae5970364079')
  assert.equal(digest(descriptions.filter((each) => !isAdded(each))), 'e70767c7868ed05d')
})
