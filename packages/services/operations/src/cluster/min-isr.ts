// Determines how a higher min.insync.replicas affects producers with acks=all. Used by the console, `odradek config`
// and `odradek apply`.
import { counted } from '@odradek/base'
import type { Admin, ConfigResource, TopicDescription } from '@odradek/client'
import { BRIEFLY } from '../briefly.ts'
import { MIN_ISR } from '../tasks/layout.ts'
import { valueAfter } from './topic-changes.ts'

interface MinIsrRisk {
  readonly stopsWrites: boolean
  /** The part of the message that follows the topic name. */
  readonly text: string
}

/** A broker caps the required ISR size at the partition's replica count. */
export function findMinIsrRisk(partitions: TopicDescription['partitions'], minIsr: number): MinIsrRisk | undefined {
  const lagging = partitions.find(({ isr, replicas }) => isr.length < Math.min(minIsr, replicas.length))
  if (lagging !== undefined) {
    const effect = `${MIN_ISR}=${minIsr} stops producers with acks=all`
    return { stopsWrites: true, text: `has only ${counted(lagging.isr.length, 'replica')} in sync, so ${effect}` }
  }

  const small = partitions.find(({ replicas }) => replicas.length < minIsr)
  return small && { stopsWrites: false, text: describeFewReplicas({ replicas: small.replicas.length, minIsr }) }
}

/** The message after the topic name, for a topic whose minimum ISR exceeds its replica count. */
export function describeFewReplicas({ replicas, minIsr }: { replicas: number; minIsr: number }): string {
  const effect = `${MIN_ISR}=${minIsr} does not give ${minIsr} copies, and producers with acks=all stop when one fails`
  return `has only ${counted(replicas, 'replica')}, so ${effect}`
}

/**
 * Returns a warning for each topic that a change of topic or broker settings puts at risk. null resets a setting.
 * Topics that the user may not read are not checked.
 */
export async function listMinIsrWarnings(
  admin: Admin,
  { type, name }: ConfigResource,
  changes: Readonly<Record<string, string | null>>
): Promise<string[]> {
  const isOfBrokers = type === 'BROKER' && changes[MIN_ISR] !== null
  if (changes[MIN_ISR] === undefined || (type !== 'TOPIC' && !isOfBrokers)) return []

  const names = isOfBrokers ? [...(await admin.listTopics()).keys()] : [name]
  const resources = names.map((each) => ({ type: 'TOPIC' as const, name: each }))
  const [topics, configs] = await Promise.all([
    admin.describeTopics(names, BRIEFLY).outcomes(),
    admin.describeConfigs(resources, { ...BRIEFLY, names: [MIN_ISR], includeSynonyms: true }).outcomes()
  ])

  return [...configs.values.values()].flatMap(({ name: topic, entries }) => {
    if (isOfBrokers && entries.get(MIN_ISR)?.source === 'DYNAMIC_TOPIC_CONFIG') return []

    const [before, after] = [{}, changes].map((each) => Number(valueAfter(MIN_ISR, entries, each)))
    const risk = after > before ? findMinIsrRisk(topics.values.get(topic)?.partitions ?? [], after) : undefined
    return risk === undefined ? [] : `The topic ${topic} ${risk.text}.`
  })
}
