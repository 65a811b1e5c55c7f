// What a user can see of a cluster, as a list of facts. The difference of two lists is what a command has changed.
import { topicPartitionKey } from '@odradek/base'
import type { AclBinding, TopicPartition } from '@odradek/client'
import { quotaEntityKey } from '@odradek/client/internal'
import type { SimulatedCluster } from '@odradek/testkit/cluster'

interface Fact {
  readonly value?: unknown
  /** The facts without which this one cannot exist. It is not reported when it ends together with them. */
  readonly owners?: readonly string[]
  /** A detail is reported only when its value changes. */
  readonly isDetail?: boolean
}

export interface Facts {
  /** By names such as `topic orders` or `offset billing orders-0`. */
  readonly named: Map<string, Fact>
  /** The partitions that have a leader. */
  readonly ends: Map<string, TopicPartition & { readonly offset: number }>
}

const isInternal = (topic: string): boolean => topic.startsWith('__')

export function aclText(acl: AclBinding): string {
  const { permission, principal, host, operation, resourceType, patternType, resourceName } = acl
  return [permission, principal, host, operation, resourceType, patternType, resourceName].join(' ')
}

export async function readFacts(cluster: SimulatedCluster): Promise<Facts> {
  const facts: Facts = { named: new Map(), ends: new Map() }
  const online = addMetadata(cluster, facts)
  await Promise.all([addLogs(cluster, online, facts), addGroups(cluster, facts)])

  for (const acl of await cluster.admin.describeAcls()) facts.named.set(`acl ${aclText(acl)}`, {})
  return facts
}

/** Returns a line for each fact that has begun or changed, `no …` for each that has ended, and each new record. */
export async function listChanges(cluster: SimulatedCluster, before: Facts, after: Facts): Promise<string[]> {
  const changes: string[] = []

  for (const [name, { value, isDetail }] of after.named) {
    const former = before.named.get(name)
    const isNews = former === undefined ? !isDetail : former.value !== value
    if (isNews) changes.push(value === undefined ? name : `${name} ${value}`)
  }

  for (const [name, { isDetail, owners = [] }] of before.named) {
    const hasEndedAlone = !after.named.has(name) && owners.every((owner) => after.named.has(owner))
    if (hasEndedAlone && !isDetail) changes.push(`no ${name}`)
  }

  for (const [key, { topic, partition, offset: endOffset }] of after.ends) {
    const formerEnd = before.ends.get(key)?.offset ?? 0
    if (endOffset > formerEnd) changes.push(...(await readRecords(cluster, { topic, partition }, formerEnd, endOffset)))
  }
  return changes
}

async function readRecords({ kafka }: SimulatedCluster, partition: TopicPartition, from: number, end: number) {
  // A partition that was offline has no former end. If its log starts later than 0, its records are not new.
  await using consumer = kafka.consumer({
    isolationLevel: 'read_uncommitted',
    autoOffsetReset: 'latest',
    fetchMaxWaitMs: 10
  })
  consumer.assign([partition])
  consumer.seek(partition, from)

  const lines: string[] = []
  while ((await consumer.position(partition)) < end) {
    for (const { rawKey, rawValue, headers } of await consumer.poll(10)) {
      const headerTexts = headers.map(({ key, value }) => `${key}:${value}`)
      lines.push(['record', topicPartitionKey(partition), `${rawKey}=${rawValue}`, ...headerTexts].join(' '))
    }
  }
  return lines
}

/** Adds what the controller knows, and returns the partitions that have a leader. */
function addMetadata({ servers }: SimulatedCluster, { named }: Facts): TopicPartition[] {
  const [{ image }] = servers.values()
  const online: TopicPartition[] = []

  for (const { name: topic, partitions } of image.topicsById.values()) {
    if (isInternal(topic)) continue
    let count = 0
    for (const [partition, { replicas, leader }] of partitions.entries()) {
      named.set(`replicas ${topic}-${partition}`, { value: String(replicas), isDetail: true })
      named.set(`leader ${topic}-${partition}`, { value: leader, isDetail: true })
      if (leader >= 0) online.push({ topic, partition })
      count++
    }
    named.set(`topic ${topic}`, { value: `with ${count} partitions` })
  }

  for (const { name: resource, values } of image.configResources.values()) {
    const owners = named.has(`topic ${resource}`) ? [`topic ${resource}`] : []
    for (const [name, value] of values) named.set(`config ${resource || 'default'} ${name}`, { value, owners })
  }

  for (const { entity, quotas } of image.clientQuotas.values()) {
    for (const [name, value] of quotas)
      named.set(`quota ${quotaEntityKey(Object.fromEntries(entity))} ${name}`, { value })
  }
  for (const { user, mechanism, iterations } of image.scramCredentials.values()) {
    named.set(`user ${user} SCRAM-SHA-${mechanism === 1 ? 256 : 512}`, { value: iterations })
  }
  for (const [name, value] of image.featureLevels) named.set(`feature ${name}`, { value })
  for (const id of image.brokers.keys()) named.set(`broker ${id}`, {})
  return online
}

async function addLogs({ admin, servers }: SimulatedCluster, online: TopicPartition[], { named, ends }: Facts) {
  const listOffsets = (spec: 'earliest' | 'latest') => admin.listOffsets(online.map((one) => ({ ...one, spec })))
  const [starts, latest, producers, disks] = await Promise.all([
    listOffsets('earliest'),
    listOffsets('latest'),
    admin.describeProducers(online).outcomes(),
    admin.describeLogDirs([...servers.keys()])
  ])

  for (const partition of online) {
    const key = topicPartitionKey(partition)
    named.set(`start ${key}`, { value: starts.get(key)?.offset, isDetail: true })
    ends.set(key, { ...partition, offset: latest.get(key)?.offset ?? 0 })

    for (const { currentTransactionStartOffset: offset } of producers.values.get(key) ?? []) {
      if (offset !== undefined) named.set(`open transaction ${key}@${offset}`, {})
    }
  }

  for (const [brokerId, directories] of disks) {
    for (const { path, replicas } of directories) {
      for (const { isFuture, ...replica } of replicas.values()) {
        const key = topicPartitionKey(replica)
        if (isFuture) named.set(`disk move ${key}@${brokerId}`, { value: path })
        else named.set(`disk ${key}@${brokerId}`, { value: path, isDetail: true })
      }
    }
  }
}

async function addGroups({ admin }: SimulatedCluster, { named }: Facts): Promise<void> {
  for (const { groupId, type } of await admin.listGroups()) {
    const addOffset = ({ topic, partition }: TopicPartition, value: number | undefined) =>
      named.set(`offset ${groupId} ${topic}-${partition}`, { value, owners: [`group ${groupId}`, `topic ${topic}`] })
    named.set(`group ${groupId}`, {})

    if (type?.toLowerCase() === 'share') {
      const [offsets] = (await admin.listShareGroupOffsets([groupId])).values()
      for (const one of offsets.values()) if (one !== null) addOffset(one, one.startOffset)
    } else {
      const [{ offsets }] = (await admin.listConsumerGroupOffsets([groupId])).values()
      for (const one of offsets.values()) if (one !== null) addOffset(one, one.offset)
    }
  }
}
