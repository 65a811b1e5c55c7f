// The counts of a console's overview and of its list of topics, for which a client would have to read the metadata of
// every partition. Topics that the client may not describe are left out, as in Metadata.
import type { MetadataImage, TopicImage } from '@odradek/metadata'
import type { Steps } from '@odradek/world'
import { DESCRIBE, TOPIC } from '../access/access.ts'
import type { Gate } from '../access/gate.ts'

const STEP_PARTITIONS = 5_000
const PAGE_SIZE = 50
/** The page number, whether to include internal topics, and a substring of the name: `2:false:ord`. */
const PAGE_QUERY = /^([1-9]\d*):(true|false):(.*)$/s

export function* clusterOverview(image: MetadataImage, gate: Gate | undefined): Steps<object> {
  const brokers = new Map<number, { leaders: number; replicas: number }>()
  const brokerCounts = (id: number) => {
    const counts = brokers.get(id) ?? { leaders: 0, replicas: 0 }
    if (counts.replicas === 0) brokers.set(id, counts)
    return counts
  }
  const topics = shownTopics(image, gate)
  let [partitions, internalTopics, isHealthy] = [0, 0, true]
  let stepStart = 0
  for (const topic of topics) {
    if (partitions - stepStart >= STEP_PARTITIONS) {
      stepStart = partitions
      yield
    }
    if (topic.name.startsWith('__')) internalTopics++
    partitions += topic.partitions.size
    for (let index = 0; index < topic.partitions.size; index++) {
      const partition = topic.partitions.get(index)
      if (partition === undefined || partition.leader < 0 || partition.isr.length < partition.replicas.length)
        isHealthy = false
      for (const id of partition?.replicas ?? []) {
        const counts = brokerCounts(id)
        counts.replicas++
        if (id === partition?.leader) counts.leaders++
      }
    }
  }
  return {
    topics: topics.length,
    internalTopics,
    partitions,
    isHealthy,
    leaders: Array.from(brokers, ([id, { leaders }]) => [id, leaders]),
    replicas: Array.from(brokers, ([id, { replicas }]) => [id, replicas])
  }
}

/** A page of the topics in the order of their names; a number beyond the end gives the last page. */
export function listTopicPage(image: MetadataImage, gate: Gate | undefined, query: string): object | undefined {
  const [, wanted, hasInternal, search]: readonly (string | undefined)[] = PAGE_QUERY.exec(query) ?? []
  if (search === undefined) return undefined
  const found = shownTopics(image, gate)
    .filter(({ name }) => name.toLowerCase().includes(search) && (hasInternal === 'true' || !name.startsWith('__')))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
  const pages = Math.max(1, Math.ceil(found.length / PAGE_SIZE))
  const page = Math.min(Number(wanted), pages)
  const items = found.slice((page - 1) * PAGE_SIZE, page * PAGE_SIZE).map(({ name, partitions }) => {
    const own = Array.from(partitions.entries(), ([, partition]) => partition)
    return {
      name,
      partitions: own.length,
      replicas: own.reduce((most, { replicas }) => Math.max(most, replicas.length), 0),
      underReplicated: own.filter(({ isr, replicas }) => isr.length < replicas.length).length,
      offline: own.filter(({ leader }) => leader < 0).length
    }
  })
  return { items, total: found.length, page, pages }
}

function shownTopics(image: MetadataImage, gate: Gate | undefined): TopicImage[] {
  return image.topicsById.valuesWhere(({ name }) => gate?.shows(DESCRIBE, TOPIC, name) ?? true)
}
