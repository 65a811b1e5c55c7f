// A Streams application that copies its input, and has a few stateful operations.
import type { KafkaStreams, KStream } from '@odradek/streams'
import type { Dice } from '../dice.ts'
import { parseId } from '../play/ledger.ts'
import { type Configs, SECOND } from '../scenario.ts'
import { EAGER_CLEANING } from '../settings.ts'
import { type CommonPlan, GROUP_ID, type Member, whenAborted } from './member.ts'

export interface StreamsPlan extends CommonPlan {
  readonly kind: 'streams'
  readonly counts?: boolean
  readonly windows?: boolean
  readonly suppresses?: boolean
  readonly repartitions?: boolean
  readonly joins?: 'table' | 'globalTable'
  readonly joinsStreams?: boolean
  readonly optimizes?: boolean
  readonly isOnDisk?: boolean
  readonly isStatic?: boolean
  readonly topicConfigs?: Configs
}

export function chooseStreams(dice: Dice): Partial<StreamsPlan> {
  return {
    ...dice.some(0.65, { counts: [true], joins: ['table', 'globalTable', 'globalTable'], isOnDisk: [true] }),
    ...dice.some(0.25, { windows: [true], suppresses: [true], repartitions: [true] }),
    ...dice.some(0.12, { joinsStreams: [true], optimizes: [true], isStatic: [true], topicConfigs: [EAGER_CLEANING] }),
    settings: {
      ...dice.some(0.65, { commitIntervalMs: [SECOND] }),
      ...dice.some(0.2, { processingGuarantee: ['exactly_once_v2'], numStandbyReplicas: [1] }),
      ...dice.some(0.1, {
        groupProtocol: ['streams'],
        numStreamThreads: [2],
        autoOffsetReset: ['latest'],
        maxTaskIdleMs: [5 * SECOND]
      })
    }
  }
}

/** Whether the tasks have stores. A global table belongs to no task. */
export const isStateful = ({ counts, windows, joins, joinsStreams, reads }: StreamsPlan): boolean =>
  Boolean(counts || windows || joins === 'table' || (joinsStreams && reads === 'ab'))

function buildTopology(plan: StreamsPlan, member: Member) {
  const { string, topic } = member.release.client()
  const { JoinWindows, StreamsBuilder, TimeWindows } = member.release.streams()
  const serdes = { key: string(), value: string() }
  const [out, ref] = [topic('out', serdes), topic('ref', serdes)]
  const builder = new StreamsBuilder()
  const [input, other] = [...(plan.reads ?? 'a')].map((name) =>
    builder
      .stream(topic(name, serdes))
      .filter((_, value) => value !== null)
      .peek((_, value) => member.handle(value))
  )
  const emitMatches = (name: string, matches: KStream<string, string>) =>
    matches.map((_, match) => [`result ${name} ${match}`, '1']).to(out)

  input.to(out)
  const grouped = plan.repartitions
    ? input.groupBy((key) => `${key}!`, { name: 'regrouped', ...serdes })
    : input.groupByKey()
  if (plan.counts) grouped.count({ store: 'counts' })
  if (plan.windows) {
    const counts = grouped.windowedBy(new TimeWindows(10 * SECOND, { graceMs: 5 * SECOND })).count({ store: 'windows' })
    const emitted = plan.suppresses ? counts.suppress({ untilWindowCloses: true, name: 'final' }) : counts
    emitted
      .toStream()
      .map((window, count) => [`result windows ${JSON.stringify(window)}`, String(count)])
      .to(out)
  }
  if (plan.joins === 'globalTable')
    emitMatches(
      'joins',
      input.join(builder.globalTable(ref, { store: 'ref' }), (key) => key, parseId)
    )
  if (plan.joins === 'table')
    emitMatches('joins', input.join(builder.table(ref, { store: 'ref' }), parseId, { name: 'lookup' }))
  if (plan.joinsStreams && other !== undefined) {
    const windows = JoinWindows.ofTimeDifferenceWithNoGrace(100)
    emitMatches('pairs', input.join(other, parseId, windows, { name: 'pairs', store: 'pairs' }))
  }
  return builder.build(plan.optimizes ? { 'topology.optimization': 'all' } : undefined)
}

function inspectStores(plan: StreamsPlan, { recorder, ledger }: Member, app: KafkaStreams): void {
  const read = (store: string) => new Map(app.keyValueStore<string, unknown>(store).all())
  if (plan.counts) for (const count of read('counts').values()) recorder.add('result: counts', Number(count))
  if (plan.joins === undefined) return

  const rows = read('ref')
  for (const [key, value] of rows) if (ledger.table.get(key) !== parseId(value)) recorder.add('wrong rows')
  if (plan.joins === 'table') recorder.add('result: rows', rows.size)
  else for (const key of ledger.table.keys()) if (!rows.has(key)) recorder.add('missing rows')
}

export async function runStreams(plan: StreamsPlan, member: Member): Promise<void> {
  const { recorder, controls, signal } = member
  const countRestored = (_partition: unknown, _store: unknown, _offset: unknown, count: number) =>
    recorder.add('restored records', count)
  const countRebuild = (_partition: unknown, store: string, from: number, to: number) =>
    recorder.add(`rebuilds of ${store}`, from === 0 && to > 0 ? 1 : 0)
  const { isolationLevel, ...settings } = plan.settings ?? {}
  const app = new (member.release.streams().KafkaStreams)(buildTopology(plan, member), {
    ...member.options,
    applicationId: GROUP_ID,
    pollMs: 500,
    stateRestoreListener: { onRestoreStart: countRebuild, onBatchRestored: countRestored },
    standbyUpdateListener: { onBatchLoaded: countRestored },
    ...(plan.topicConfigs && { topicConfigs: plan.topicConfigs as Record<string, string> }),
    ...(plan.isOnDisk && { stateDir: member.stateDir }),
    consumer: {
      ...(plan.isStatic && { groupInstanceId: `member${member.slot}` }),
      ...(isolationLevel === 'read_uncommitted' && { isolationLevel })
    },
    ...settings
  })
  controls.pause = () => app.pause()
  controls.resume = () => app.resume()
  controls.inspect = () => inspectStores(plan, member, app)

  const failed = new Promise((_, reject) => app.onStateChange(() => app.state === 'ERROR' && reject(app.error)))
  try {
    await Promise.race([failed, whenAborted(signal), app.start().then(() => whenAborted(signal))])
  } finally {
    await app.close()
  }
}
