// Every way to read a topic, each told to start at `latest`.

import type { Consumer, ConsumerOptions, ShareConsumer } from '@odradek/client'
import { type SinkConnector, StandaloneHerder } from '@odradek/connect'
import { Kafka as KafkaJS, logLevel } from '@odradek/kafkajs'
import { Kafka } from '@odradek/queue'
import { KafkaStreams, StreamsBuilder, type StreamsOptions } from '@odradek/streams'
import type { World } from '@odradek/world'
import { main as consoleConsumer } from '../../../packages/programs/cli/src/commands/kafka-console-consumer.ts'
import { memoryIo } from '../../../packages/programs/cli/test/support/memory-io.ts'
import { main as odradek } from '../../../packages/programs/odradek/src/main.ts'
import { OffsetStore } from '../../../packages/services/connect/src/offsets/offset-store.ts'
import { Plugins } from '../../../packages/services/connect/src/plugins.ts'

/** One run of a reader. It reads the topic `name` in the group `connect-NAME`, which is the only one for a sink. */
export interface Run {
  readonly world: World
  readonly brokers: readonly string[]
  readonly name: string
  readonly groupId: string
  readonly signal: AbortSignal
  readonly onValue: (value: unknown) => void
}

export interface Reader {
  /** Resolves when the reader has stopped cleanly, after the signal. */
  readonly read: (run: Run) => Promise<unknown>
  /** The forms of the rule that do not apply to this reader. */
  readonly except?: readonly Exception[]
  readonly needs?: 'real time' | 'our broker'
}

/** `stored start` needs auto-commit, and `added partition` a subscription. */
export type Exception = 'stored start' | 'added partition'

const METADATA_MS = 1000
const aborted = (signal: AbortSignal) => new Promise((resolve) => signal.addEventListener('abort', resolve))

function consumer(options: ConsumerOptions, read: (consumer: Consumer, run: Run, kafka: Kafka) => Promise<unknown>) {
  return async (run: Run): Promise<void> => {
    await using kafka = new Kafka({ brokers: run.brokers, world: run.world, metadataMaxAgeMs: METADATA_MS })
    await read(kafka.consumer({ groupId: run.groupId, autoOffsetReset: 'latest', ...options }), run, kafka)
  }
}

function shareConsumer(read: (consumer: ShareConsumer, run: Run) => Promise<unknown>): Reader {
  return {
    needs: 'our broker',
    async read(run) {
      await using kafka = new Kafka({ brokers: run.brokers, world: run.world })
      const ops = [{ name: 'share.auto.offset.reset', value: 'latest' }]
      await kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: run.groupId, ops }])
      await read(kafka.shareConsumer({ groupId: run.groupId }), run)
    }
  }
}

const running = (to: (name: string) => string | RegExp | { regex: string }, options: ConsumerOptions = {}): Reader => ({
  read: consumer(options, (own, { name, signal, onValue }) =>
    own.run(to(name), ({ value }) => onValue(value), { signal })
  )
})

async function poll(own: Consumer | ShareConsumer, { name, signal, onValue }: Run): Promise<void> {
  own.subscribe([name])
  while (!signal.aborted) for (const { value } of await own.poll(200)) onValue(value)
}

function streams(options: Partial<StreamsOptions>, offsetReset?: 'latest'): Reader {
  return {
    async read({ world, brokers, name, groupId, signal, onValue }) {
      const builder = new StreamsBuilder()
      // An application refuses to run without a topic that it names.
      builder.stream(new RegExp(name), { offsetReset }).foreach((_, value) => onValue(value))
      const settings = { applicationId: groupId, brokers, world, metadataMaxAgeMs: METADATA_MS, ...options }
      await using application = new KafkaStreams(builder.build(), settings)
      await Promise.race([application.start().then(() => aborted(signal)), aborted(signal)])
    }
  }
}

async function sink({ world, brokers, name, signal, onValue }: Run, traits?: Partial<SinkConnector>): Promise<void> {
  const connector: SinkConnector = {
    type: 'sink',
    name: 'sink',
    version: '1',
    open: () => ({ write: (records) => records.forEach(({ value }) => void onValue(value)) }),
    ...traits
  }
  const plugins = new Plugins()
  plugins.add(connector)
  await using kafka = new Kafka({ brokers, world, metadataMaxAgeMs: METADATA_MS })
  const herder = new StandaloneHerder({
    world,
    kafka,
    workerId: 'worker',
    worker: {
      'key.converter': 'StringConverter',
      'value.converter': 'StringConverter',
      'consumer.auto.offset.reset': 'latest'
    },
    plugins,
    offsets: new OffsetStore({ load: async () => new Map(), write: async () => {} })
  })
  await herder.start()
  await herder.configure({ name, 'connector.class': 'sink', topics: name })
  await aborted(signal)
  await herder.stop()
}

async function kafkajs({ brokers, name, groupId, signal, onValue }: Run): Promise<void> {
  const kafka = new KafkaJS({ brokers: [...brokers], logLevel: logLevel.NOTHING })
  const own = kafka.consumer({ groupId, metadataMaxAge: METADATA_MS, allowAutoTopicCreation: false })
  await own.subscribe({ topic: name })
  await own.run({ eachMessage: async ({ message }) => onValue(message.value) })
  await aborted(signal)
  await own.disconnect()
}

function command(main: typeof odradek, toLine: (run: Run) => string): Reader {
  return {
    read(run) {
      const out = (data: string | Uint8Array) => Buffer.from(data).toString().match(/.+/g)?.forEach(run.onValue)
      const terminals = { isOutputTerminal: false, isErrorTerminal: false, isInputTerminal: false }
      const io = { ...memoryIo({ world: run.world, signal: run.signal }), ...terminals, env: {}, out }
      return main(toLine(run).split(' '), io)
    }
  }
}

export const READERS: Readonly<Record<string, Reader>> = {
  run: running((name) => name),
  'run with the classic protocol': running((name) => name, { groupProtocol: 'classic' }),
  'run with a RegExp': running((name) => new RegExp(`^${name}$`)),
  'run with a regex': running((regex) => ({ regex })),
  'run with by_duration': running((name) => name, { autoOffsetReset: 'by_duration:PT0S' }),
  runBatch: {
    read: consumer({}, (own, { name, signal, onValue }) =>
      own.runBatch(name, (records) => records.forEach(({ value }) => void onValue(value)), { signal })
    )
  },
  stream: {
    read: consumer({}, async (own, { name, signal, onValue }) => {
      for await (const record of own.stream(name, { signal })) {
        onValue(record.value)
        record.ack()
      }
    })
  },
  poll: { read: consumer({}, poll) },
  'poll with assign': {
    except: ['added partition'],
    read: consumer({}, async (own, { name, signal, onValue }) => {
      own.assign([0, 1].map((partition) => ({ topic: name, partition })))
      while (!signal.aborted) for (const { value } of await own.poll(200)) onValue(value)
    })
  },
  'poll with manual commits': {
    except: ['stored start'],
    read: consumer({ enableAutoCommit: false }, async (own, { name, signal, onValue }) => {
      own.subscribe(name)
      while (!signal.aborted) {
        for (const { topic, partition, offset, value } of await own.poll(200)) {
          onValue(value)
          await own.commitSync([{ topic, partition, offset: offset + 1 }])
        }
      }
    })
  },
  transaction: {
    except: ['stored start'],
    read: consumer({ enableAutoCommit: false }, async (own, { name, signal, onValue }, kafka) => {
      own.subscribe(name)
      while (!signal.aborted) {
        await kafka.transaction(own, async ({ records }) => Array.from(records, ({ value }) => onValue(value)), {
          timeoutMs: 200
        })
      }
    })
  },
  'run of a share consumer': shareConsumer((own, { name, signal, onValue }) =>
    own.run(name, ({ value }) => onValue(value), { signal })
  ),
  'poll of a share consumer': shareConsumer(poll),
  'the kafkajs adapter': { read: kafkajs, needs: 'real time' },
  Streams: streams({ autoOffsetReset: 'latest' }),
  'a Streams source with its own policy': streams({}, 'latest'),
  'a sink': { read: sink },
  'a built-in sink': { read: (run) => sink(run, { isBuiltIn: true }) },
  'an upsert sink': {
    except: ['stored start'],
    read: (run) => sink(run, { keyedCopy: () => ({ appliesTombstones: false }) })
  },
  'odradek consume': command(
    odradek,
    ({ name, groupId, brokers }) => `consume ${name} --group ${groupId} --offset end -o value --brokers ${brokers}`
  ),
  'kafka-console-consumer': command(
    consoleConsumer,
    ({ name, groupId, brokers }) =>
      `--topic ${name} --group ${groupId} --bootstrap-server ${brokers} --command-property metadata.max.age.ms=${METADATA_MS}`
  )
}
