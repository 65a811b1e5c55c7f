// A distributed Connect worker with one sink or one source.
import { inspect } from 'node:util'
import type { SinkRecord } from '@odradek/connect'
import type { Dice } from '../dice.ts'
import { type CommonPlan, GROUP_ID, type Member, whenAborted } from './member.ts'

export interface ConnectPlan extends CommonPlan {
  readonly kind: 'sink' | 'source'
  readonly tasks?: number
  readonly usesPattern?: boolean
  readonly usesJson?: boolean
}

const JSON_SAMPLES = [
  '1',
  '1.0',
  '-0.5',
  '1e3',
  '9007199254740993',
  '0.1234567890123456789',
  '"é\\n"',
  'null',
  '[1,{"a":[]}]'
]

export const toJsonValue = (id: string, number: number): string =>
  `{"id":"${id}","sample":${JSON_SAMPLES[number % JSON_SAMPLES.length]}}`

export function chooseSink(dice: Dice): Partial<ConnectPlan> {
  return {
    ...dice.some(0.3, { tasks: [2], usesPattern: [true], usesJson: [true], failure: ['once'] }),
    settings: {
      ...dice.maybe(0.6, { 'consumer.session.timeout.ms': '30000' }, { 'consumer.group.protocol': 'classic' }),
      ...dice.some(0.2, { 'consumer.auto.offset.reset': ['latest'] }),
      ...dice.some(0.1, { 'offset.flush.interval.ms': ['60000'] })
    }
  }
}

export const chooseSource = (dice: Dice): Partial<ConnectPlan> => ({
  settings: dice.some(0.4, { 'exactly.once.source.support': ['enabled'], 'offset.flush.interval.ms': ['60000'] })
})

function createPlugins(plan: ConnectPlan, { release, handle, sleep, ledger, recorder }: Member) {
  const { equalTasks, Plugins, RetriableError } = release.connect()
  const write = async (records: readonly SinkRecord[]) => {
    for (const { value } of records) {
      const fields = plan.usesJson && value !== null ? Object(value) : undefined
      if (fields !== undefined) recorder.raise(`result: converted value ${inspect(fields.sample)}`, 1)
      await handle(fields?.id ?? value).catch((error) => Promise.reject(new RetriableError(error.message)))
    }
  }

  const plugins = new Plugins()
  plugins.add({ type: 'sink', name: 'sink', version: '1', tasks: equalTasks, open: () => ({ write }) })
  plugins.add({
    type: 'source',
    name: 'source',
    version: '1',
    isExactlyOnce: () => true,
    async *read({ signal, offsetOf }) {
      const partition = { file: 1 }
      for (let line = Number((await offsetOf(partition))?.line ?? 0); !signal.aborted; await sleep(500)) {
        while (line < ledger.sourceLines.length && !signal.aborted) {
          const value = ledger.sourceLines[line++]
          await handle(value)
          yield { topic: 'out', value, partition, offset: { line } }
        }
      }
    }
  })
  return plugins
}

function createWorkerSettings(plan: ConnectPlan, bootstrapServers: string): Record<string, string> {
  const storage = ['config', 'offset', 'status'].flatMap((name) => [
    [`${name}.storage.topic`, `connect-${name}`],
    [`${name}.storage.replication.factor`, '-1']
  ])
  return {
    ...Object.fromEntries(storage),
    'bootstrap.servers': bootstrapServers,
    'group.id': 'workers',
    'key.converter': 'StringConverter',
    'value.converter': plan.usesJson ? 'JsonConverter' : 'StringConverter',
    ...(plan.usesJson && { 'value.converter.schemas.enable': 'false' }),
    'offset.storage.partitions': '1',
    'status.storage.partitions': '1',
    'scheduled.rebalance.max.delay.ms': '10000',
    // As on the brokers, periodic work has to be frequent to notice a jump of the clocks.
    'offset.flush.interval.ms': '5000',
    ...plan.settings
  }
}

export async function runConnect(plan: ConnectPlan, member: Member): Promise<void> {
  const { kind, reads = 'a', tasks = 1 } = plan
  const { controls, options, ledger } = member
  const herder = new (member.release.connect().DistributedHerder)({
    world: options.world,
    kafka: member.kafka,
    worker: createWorkerSettings(plan, options.brokers.join()),
    plugins: createPlugins(plan, member),
    workerId: `${member.node.name}:8083`,
    url: undefined,
    clients: { 'bootstrap.servers': options.brokers.join() }
  })

  // Every worker gets each request, and only the leader accepts it.
  const request = (call: Promise<unknown>) =>
    call.catch((error) => error.name === 'RequestTargetException' || member.recorder.countError('request')(error))
  controls.pause = () => request(herder.setTarget(GROUP_ID, 'PAUSED'))
  controls.resume = () => request(herder.setTarget(GROUP_ID, 'RUNNING'))
  controls.rewind = async () => {
    // A follower must not resume the connector before the leader has altered its offsets.
    let isStopped = false
    await request(herder.setTarget(GROUP_ID, 'STOPPED').then(() => (isStopped = true)))
    if (!isStopped) return
    await member.sleep(3000)
    await request(herder.alterOffsets(GROUP_ID, undefined))
    await controls.resume?.()
  }

  const config: Record<string, string> = { name: GROUP_ID, 'connector.class': kind, 'tasks.max': String(tasks) }
  if (kind === 'sink' && plan.usesPattern) config['topics.regex'] = `[${reads}]`
  else if (kind === 'sink') config.topics = [...reads].join()
  try {
    await herder.start()
    const text = JSON.stringify(config)
    if (ledger.connectorConfig !== text)
      await request(herder.configure(config).then(() => (ledger.connectorConfig = text)))
    const failure = await Promise.race([herder.ended, whenAborted(member.signal)])
    if (failure instanceof Error) throw failure
  } finally {
    await herder.stop()
  }
}
