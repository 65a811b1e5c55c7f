// Builds the topology for a program of tables-model.ts. All results go to the topic `out`, with the key `name key`.
import assert from 'node:assert/strict'
import { json, type Serde, string } from '@odradek/client'
import { JoinWindows, type KStream, type KTable, StreamsBuilder, TimeWindows, type Topology } from '../../src/index.ts'
import { text } from '../simulated.ts'
import { HOUR_MS, INPUTS, isWanted, type Program, pair, pickForeignKey, pickGroup, type Table } from './tables-model.ts'

type TextTable = KTable<string, string>

/** Like a schema registry serde, it writes its version first, and must load a newer version before reading it. */
export function versionedSerde(version: number): Serde<string> {
  const loaded = new Set<number>()
  const isKnown = ([written]: Buffer): boolean => written <= version || loaded.has(written)
  return {
    serialize: (value) => String.fromCharCode(version) + value,
    load: (bytes) => (isKnown(bytes) ? undefined : Promise.resolve(void loaded.add(bytes[0]))),
    deserialize(bytes, topic) {
      assert.ok(isKnown(bytes), `schema ${bytes[0]} was not loaded for ${topic}`)
      return bytes.toString('utf8', 1)
    }
  }
}

function derive({ name, kind, hasStore }: Table, [left, right]: TextTable[], value?: Serde<string>): TextTable {
  const options = hasStore ? { name, store: `${name}-rows`, key: text.key, value } : { name }
  switch (kind) {
    case 'filter':
      return left.filter((_, row) => isWanted(row), options)
    case 'map':
      return left.mapValues((_, row) => `${row}'`, options)
    case 'suppress':
      return left.suppress({ name, untilTimeLimitMs: 200 })
    case 'join':
      return left.join(right, pair, options)
    case 'leftJoin':
      return left.leftJoin(right, pair, options)
    case 'outerJoin':
      return left.outerJoin(right, pair, options)
    case 'foreignJoin':
      return left.join(right, (_, row) => pickForeignKey(row), pair, options)
    case 'foreignLeftJoin':
      return left.leftJoin(right, (_, row) => pickForeignKey(row), pair, options)
    case 'count':
      return left
        .groupBy((_, row) => [pickGroup(row), row], { name: `${name}-groups`, key: text.key, value })
        .aggregate<string>(
          () => '0',
          (_key, _row, count) => String(Number(count) + 1),
          (_key, _row, count) => String(Number(count) - 1),
          options
        )
        .filter((_, count) => count !== '0')
  }
}

function report<K>(name: string, stream: KStream<K, string>): void {
  stream.selectKey((key) => `${name} ${key}`).to('out', text)
}

function addEvents(builder: StreamsBuilder, { join, windowHours }: NonNullable<Program['events']>): void {
  const [left, right] = [builder.stream('left', text), builder.stream('right', text)]
  const windows = new JoinWindows(1.5 * HOUR_MS, { graceMs: 0 })
  const options = { ...text, otherValue: text.value, name: 'pairs', store: 'pairs' }
  if (join === 'join') report('events', left.join(right, pair, windows, options))
  if (join === 'leftJoin') report('events', left.leftJoin(right, pair, windows, options))
  if (join === 'outerJoin') report('events', left.outerJoin(right, pair, windows, options))

  const global = builder.globalTable('global', { ...text, store: 'global' })
  report(
    'events',
    left.join(global, (key) => key[0], pair)
  )

  const counts = builder
    .stream('ticks', text)
    .groupByKey()
    .windowedBy(new TimeWindows(windowHours * HOUR_MS, { graceMs: 0 }))
    .count({ store: 'windows' })
    .suppress({ name: 'final', untilWindowCloses: true })
    .toStream()
    .mapValues(({ window }, count) => `${count} from hour ${(window.start / HOUR_MS) % 12}`)
  report('events', counts)
}

export function buildTopology(program: Program): Topology {
  const builder = new StreamsBuilder()
  const formats = {
    schema: () => versionedSerde(program.schemaVersion),
    string,
    json: () => json<string>(),
    inherited: () => undefined
  }
  const tables: Record<string, TextTable> = {}
  for (const name of INPUTS) tables[name] = builder.table(name, { ...text, value: formats.schema(), store: name })
  for (const table of program.tables) {
    const parents = table.parents.map((name) => tables[name])
    tables[table.name] = derive(table, parents, formats[table.format]())
    report(table.name, tables[table.name].toStream())
  }

  const probes = builder.stream('probes', text)
  report(
    'inner',
    probes.join(tables[program.probed], (_, row) => row)
  )
  report('probes', probes.leftJoin(tables[program.probed], pair))
  if (program.events !== undefined) addEvents(builder, program.events)

  const topology = builder.build()
  for (const rename of program.renames) topology.reuseChangelog(rename)
  return topology
}
