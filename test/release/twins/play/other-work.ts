// Other code in the process of a program: an endless timer, or a second consumer with a slow handler and a backlog.
import type { Kafka } from '@odradek/queue'
import type { SimNode } from '@odradek/world/sim'
import type { CommonPlan, Member } from '../programs/member.ts'
import { MINUTE, range } from '../scenario.ts'

const TOPIC = 'other'
const STEP_MS = 40
/** How long the second consumer is busy after each start. */
const BACKLOG_MS = MINUTE

/** Keeps the event loop of the process busy, in virtual time. */
export function block({ process, simulation }: SimNode, ms: number): void {
  process.busyUntilMs = Math.max(process.busyUntilMs, simulation.nowMs) + ms
}

export async function prepareOtherWork({ otherWork }: CommonPlan, kafka: Kafka): Promise<void> {
  if (otherWork?.in !== 'consumer') return
  await kafka.admin().createTopics([{ name: TOPIC, configs: { 'retention.ms': -1 } }])
  const records = range(BACKLOG_MS / (otherWork.stepMs ?? STEP_MS)).map(() => ({ value: '' }))
  await kafka.producer().sendBatch(TOPIC, records)
}

export async function runOtherWork({ otherWork }: CommonPlan, member: Member): Promise<void> {
  const { node, options, release, signal, sleep } = member
  if (otherWork === undefined) return
  const step = () => block(node, otherWork.stepMs ?? STEP_MS)
  if (otherWork.in !== 'consumer') {
    for (; !signal.aborted; await sleep(1)) step()
    return
  }

  // This client shares only the process. No quota applies to it, and its requests and warnings are not recorded.
  const kafka = new (release.client().Kafka)({ brokers: options.brokers, world: node.world, clientId: 'operator' })
  const consumer = kafka.consumer({ groupId: node.name, autoOffsetReset: 'earliest', enableAutoCommit: false })
  await consumer.run(TOPIC, step, { signal })
}
