// Decides which topics belong to a Kafka Streams application. A name alone is ambiguous: `billing-v2-n-changelog` fits
// both `billing` and `billing-v2`.

const endings = ['-changelog', '-repartition', '-subscription-registration-topic', '-subscription-response-topic']
const foreignKeyJoin = /.-KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\d+-topic$/

export const isInternalTopicOf = (applicationId: string, topic: string): boolean =>
  topic.startsWith(`${applicationId}-`) &&
  (endings.some((ending) => topic.endsWith(ending)) || foreignKeyJoin.test(topic))

/** The topic in which an application describes its state: see streams/src/upgrade/cluster-state.ts. */
export const DESCRIPTION_SUFFIX = '-odradek-topology'

export interface OwnershipEvidence {
  /** The ids of all groups, and of all applications that have a description topic. */
  readonly applicationIds: readonly string[]
  /** The internal topics that each readable description lists, by application id. */
  readonly described: ReadonlyMap<string, readonly string[]>
}

/** For a topic whose name fits the application, why it may belong to another one. Undefined if it is safe to delete. */
export function findOwnershipDoubt(
  { applicationId, topic }: { readonly applicationId: string; readonly topic: string },
  { applicationIds, described }: OwnershipEvidence
): string | undefined {
  const [owner] = [...described].find(([id, topics]) => id !== applicationId && topics.includes(topic)) ?? []
  if (owner !== undefined) return `it belongs to the application ${owner}`

  const own = described.get(applicationId)
  if (own?.includes(topic)) return undefined

  // A longer application id needs a hyphen before the store or operator name. Generated names follow the id directly.
  const ending = endings.find((each) => topic.endsWith(each)) ?? ''
  const name = topic.slice(applicationId.length + 1, topic.length - ending.length)
  if (!name.includes('-') || /^(KSTREAM|KTABLE|COGROUPKSTREAM)-/.test(name)) return undefined

  const longer = applicationIds.find(
    (id) => id.length > applicationId.length && `${applicationId}-${name}`.startsWith(`${id}-`)
  )
  if (longer !== undefined) return `its name also fits the application ${longer}`
  return own === undefined ? undefined : `the stored topology of ${applicationId} does not list it`
}
