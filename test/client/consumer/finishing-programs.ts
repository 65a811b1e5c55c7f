// The readers of finishing.sim.ts that are built on a consumer: queue workers, Streams, sinks and commands.

import { type Sink, StandaloneHerder } from '@odradek/connect'
import { Kafka } from '@odradek/queue'
import { KafkaStreams, StreamsBuilder, type StreamsOptions } from '@odradek/streams'
import type { World } from '@odradek/world'
import { main as consoleConsumer } from '../../../packages/programs/cli/src/commands/kafka-console-consumer.ts'
import { main as consoleShareConsumer } from '../../../packages/programs/cli/src/commands/kafka-console-share-consumer.ts'
import { memoryIo } from '../../../packages/programs/cli/test/support/memory-io.ts'
import { main as odradek } from '../../../packages/programs/odradek/src/main.ts'
import { OffsetStore } from '../../../packages/services/connect/src/offsets/offset-store.ts'
import { Plugins } from '../../../packages/services/connect/src/plugins.ts'

interface Run {
  readonly world: World
  readonly brokers: readonly string[]
  readonly signal: AbortSignal
  readonly save: (value: string) => Promise<void>
}

/** Saves the values of the topic `orders` from its start, or those of the queue `jobs`, until the signal aborts. */
type Program = (run: Run) => Promise<unknown>

const aborted = (signal: AbortSignal) => new Promise((resolve) => signal.addEventListener('abort', resolve))

async function saveAll(values: readonly string[], save: Run['save']): Promise<void> {
  for (const value of values) await save(value)
}

function worker(concurrency: number): Program {
  return async ({ world, brokers, signal, save }) => {
    await using kafka = new Kafka({ brokers, world })
    await kafka.queue('jobs').work(({ value }) => save(String(value)), { concurrency, signal })
  }
}

function streams(options: Partial<StreamsOptions>): Program {
  return async ({ world, brokers, signal, save }) => {
    const builder = new StreamsBuilder()
    builder.stream('orders').foreach((_, value) => save(String(value)))
    const settings = { applicationId: 'shop', brokers, world, commitIntervalMs: 100, ...options }
    await using application = new KafkaStreams(builder.build(), settings)
    await Promise.race([application.start().then(() => application.closed), aborted(signal)])
  }
}

function sink(open: (save: Run['save']) => Sink): Program {
  return async ({ world, brokers, signal, save }) => {
    const plugins = new Plugins()
    plugins.add({ type: 'sink', name: 'sink', version: '1', open: () => open(save) })
    await using kafka = new Kafka({ brokers, world })
    const herder = new StandaloneHerder({
      world,
      kafka,
      workerId: 'worker',
      worker: {
        'key.converter': 'StringConverter',
        'value.converter': 'StringConverter',
        'offset.flush.interval.ms': '1000'
      },
      plugins,
      offsets: new OffsetStore({ load: async () => new Map(), write: async () => {} })
    })
    await herder.start()
    await herder.configure({ name: 'shop', 'connector.class': 'sink', topics: 'orders' })
    await aborted(signal)
    await herder.stop()
  }
}

/** A line is saved when the command's output has drained. After a failed write, the output stays closed. */
function command(main: typeof odradek, line: string): Program {
  return ({ world, brokers, signal, save }) => {
    let isOpen = Promise.resolve(true)
    const out = (data: string | Uint8Array): void => {
      const values = Buffer.from(data).toString().match(/\S+/g) ?? []
      isOpen = isOpen.then((was) => was && saveAll(values, save).then(() => true)).catch(() => false)
    }
    const terminals = { isOutputTerminal: false, isErrorTerminal: false, isInputTerminal: false }
    const io = { ...memoryIo({ world, signal, out, drained: () => isOpen }), ...terminals, env: {} }
    return main(`${line} ${brokers}`.split(' '), io)
  }
}

export const PROGRAMS: Readonly<Record<string, Program>> = {
  'a queue worker': worker(1),
  'a concurrent queue worker': worker(4),
  'Streams with at_least_once': streams({ processingGuarantee: 'at_least_once' }),
  'Streams with exactly_once_v2': streams({ processingGuarantee: 'exactly_once_v2' }),
  'a sink': sink((save) => ({
    write: (records) =>
      saveAll(
        records.map(({ value }) => String(value)),
        save
      )
  })),
  'a sink with a buffer': sink((save) => {
    const buffered: string[] = []
    return {
      write: (records) => void buffered.push(...records.map(({ value }) => String(value))),
      flush: () => saveAll(buffered.splice(0), save)
    }
  }),
  'odradek consume': command(odradek, 'consume orders --group shop --from-beginning -o value --brokers'),
  // The padding makes the command write in the middle of a poll's records.
  'odradek consume with long lines': command(
    odradek,
    `consume orders --group shop -f %v${'\t'.repeat(20_000)} --brokers`
  ),
  'kafka-console-consumer': command(consoleConsumer, '--topic orders --group shop --from-beginning --bootstrap-server'),
  async 'kafka-console-share-consumer'(run) {
    await using kafka = new Kafka({ brokers: run.brokers, world: run.world })
    const ops = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
    await kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: 'shop', ops }])
    await command(consoleShareConsumer, '--topic orders --group shop --bootstrap-server')(run)
  }
}
