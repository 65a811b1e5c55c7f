// Checks whether a list of topics, groups or subjects is complete. A broker or registry silently omits whatever the
// user may not describe, and the group list silently omits the groups of a coordinator that is down. These checks use
// only requests that Apache Kafka and other registries also support.
import type { Admin } from '@odradek/client'
import { Refusal } from '../refusal.ts'

/** What is, or may be, missing from a list. */
export interface ListGap {
  /** The topics that are known to be missing. Empty if the cluster does not reveal their names. */
  readonly hidden: readonly string[]
  /** A sentence without a final period that identifies the missing permission or broker. */
  readonly why: string
}

const NAMED_MAX = 3
const TOPIC_NAME_LENGTH_MAX = 249
/** A probe name that represents all topics that no ACL mentions. */
const ANY_NAME = 'zz-odradek-any-topic'
const OFFSETS_TOPIC = '__consumer_offsets'

const hasCode = (error: unknown, ...codes: readonly string[]): boolean =>
  error instanceof Error && 'code' in error && codes.includes(String(error.code))

/** The names of all topics, including internal topics. Throws if this user may not see them all. */
export async function listAllTopics(admin: Admin): Promise<string[]> {
  const names = [...(await admin.listTopics({ listInternal: true })).keys()]
  const gap = await findTopicGap(admin, names)
  if (gap !== undefined) throw new Refusal('PROTECTED', gap.why)
  return names
}

/** Undefined when no topic is hidden from this user. `listed` are the topics that the user has seen. */
export async function findTopicGap(admin: Admin, listed: Iterable<string>): Promise<ListGap | undefined> {
  const existing = await listUnfiltered(admin)
  if (existing === undefined) return await findGapByAcls(admin)

  // Describe each missing topic by name, because it may simply have been created since the list was read.
  const seen = new Set(listed)
  const missing = existing.filter((name) => !seen.has(name))
  const hidden = await findForbidden(admin, missing)
  if (hidden.length === 0) return undefined

  const more = hidden.length > NAMED_MAX ? ` and ${hidden.length - NAMED_MAX} more` : ''
  const named = hidden.slice(0, NAMED_MAX).join(', ') + more
  return { hidden, why: `This user does not see every topic, and needs the Describe permission on ${named}` }
}

/** All topics, regardless of ACLs. Undefined before Apache Kafka 4.1, or without DescribeConfigs on the cluster. */
async function listUnfiltered(admin: Admin): Promise<string[] | undefined> {
  try {
    return (await admin.listConfigResources(['TOPIC'])).map(({ name }) => name)
  } catch (error) {
    if (hasCode(error, 'UNSUPPORTED_VERSION', 'CLUSTER_AUTHORIZATION_FAILED')) return undefined
    throw error
  }
}

/**
 * Returns one probe name for each ACL pattern, and one that no ACL mentions. Every topic matches the same ACLs as one
 * of these names. Undefined if this user may not read the ACLs.
 */
async function sampleNames(
  admin: Admin,
  resourceType: 'TOPIC' | 'TRANSACTIONAL_ID' = 'TOPIC'
): Promise<string[] | undefined> {
  try {
    const acls = await admin.describeAcls({ resourceType })
    const names = acls.map(({ resourceName: name, patternType }) =>
      patternType === 'PREFIXED' ? name + ANY_NAME : name
    )
    return [...new Set([ANY_NAME, ...names])].filter((name) => name !== '*')
  } catch (error) {
    // A service without DescribeAcls has no ACLs of Kafka's kind either.
    if (hasCode(error, 'SECURITY_DISABLED', 'UNSUPPORTED_VERSION')) return [ANY_NAME]
    if (hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED')) return undefined
    throw error
  }
}

const describeSample = (name: string): string => (name === ANY_NAME ? 'all topics' : name.replace(ANY_NAME, '*'))

async function findGapByAcls(admin: Admin): Promise<ListGap | undefined> {
  const mayLack = (resources: string): ListGap => ({
    hidden: [],
    why: `Topics may be hidden from this user, who needs the Describe permission on ${resources}`
  })

  const samples = await sampleNames(admin)
  if (samples === undefined) return mayLack('the cluster and on all topics')

  const names = samples.filter((name) => /^[\w.-]+$/.test(name)).map((name) => name.slice(0, TOPIC_NAME_LENGTH_MAX))
  const forbidden = await findForbidden(admin, [...new Set(names)])
  if (forbidden.length === 0) return undefined
  return mayLack(describeSample(forbidden.includes(ANY_NAME) ? ANY_NAME : forbidden[0]))
}

/** The names that this user may not describe, sorted. */
async function findForbidden(admin: Admin, names: readonly string[]): Promise<string[]> {
  return (await lookUpTopics(admin, names)).forbidden
}

/** Distinguishes hidden topics from absent ones. A broker checks the permission before it looks up a topic by name. */
export async function lookUpTopics(admin: Admin, names: readonly string[]) {
  const forbidden: string[] = []
  if (names.length === 0) return { existing: [], forbidden }
  const { values, errors } = await admin.describeTopics(names).outcomes()

  for (const [name, error] of errors) {
    if (error.code === 'TOPIC_AUTHORIZATION_FAILED') forbidden.push(name)
    else if (!hasCode(error, 'UNKNOWN_TOPIC_OR_PARTITION', 'INVALID_TOPIC_EXCEPTION')) throw error
  }
  return { existing: [...values.keys()], forbidden: forbidden.sort() }
}

/** False if ACLs hide, or may hide, a transactional id from this user. */
export async function seesAllTransactions(admin: Admin): Promise<boolean> {
  const samples = await sampleNames(admin, 'TRANSACTIONAL_ID')
  if (samples === undefined) return false
  const { errors } = await admin.describeTransactions(samples).outcomes()
  const failure = errors.values().find(({ code }) => code !== 'TRANSACTIONAL_ID_NOT_FOUND')
  if (failure !== undefined && failure.code !== 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED') throw failure
  return failure === undefined
}

/** The methods of a SchemaRegistry that are used to detect hidden subjects. */
export interface ProbedRegistry {
  versions(subject: string): Promise<unknown>
  clusterId(): Promise<string | undefined>
}

export interface SubjectGap {
  /** False if the registry rejected no request, and its list merely cannot be proven complete. */
  readonly isRefused: boolean
  /** A clause, such as `the registry's user needs the Describe permission on orders`. */
  readonly why: string
}

/**
 * Undefined if the registry lists all subjects. A subject has the ACLs of its topic, even if that topic does not exist.
 * Each probe is sent to the registry, because its user may differ from the user of `admin`.
 */
export async function findSubjectGap(admin: Admin, registry: ProbedRegistry): Promise<SubjectGap | undefined> {
  const samples = await sampleNames(admin)
  const readStatus = (error: unknown) => (error as { status?: number }).status

  let doubt =
    samples === undefined ? 'this user needs the Describe permission on the cluster to read the ACLs' : undefined
  for (const name of samples ?? [ANY_NAME]) {
    const status = await registry.versions(`${name}-value`).then(
      () => 200,
      (error) => readStatus(error) ?? Promise.reject(error)
    )
    if (status === 403) {
      return { isRefused: true, why: `the registry's user needs the Describe permission on ${describeSample(name)}` }
    }
    if (status !== 200 && status !== 404) doubt ??= `it responds with the status ${status} when asked for one by name`
  }

  const id = await registry.clusterId().catch((error) => (readStatus(error) ? undefined : Promise.reject(error)))
  if (id === undefined || id !== (await admin.describeCluster()).clusterId) {
    doubt ??= 'it does not report this cluster as its own, so its permissions are unknown'
  }
  return doubt === undefined ? undefined : { isRefused: false, why: doubt }
}

/**
 * Undefined if `listGroups` returns all groups to this user. Describing a group still needs permission on that group.
 */
export async function findGroupGap(admin: Admin): Promise<ListGap | undefined> {
  const gap = (why: string): ListGap => ({ hidden: [], why })

  const { authorizedOperations } = await admin.describeCluster({ includeAuthorizedOperations: true })
  if (!authorizedOperations?.includes('DESCRIBE'))
    return gap('Groups may be hidden from this user, who needs the Describe permission on the cluster')

  const { values, errors } = await admin.describeTopics([OFFSETS_TOPIC]).outcomes()
  const error = errors.get(OFFSETS_TOPIC)
  if (error?.code === 'TOPIC_AUTHORIZATION_FAILED') {
    if (await areAllBrokersUp(admin)) return undefined
    return gap(
      `Groups may be on a broker that is down; to know, this user needs the Describe permission on ${OFFSETS_TOPIC}`
    )
  }
  if (error !== undefined && error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error

  const offline = values.get(OFFSETS_TOPIC)?.partitions.filter(({ leader }) => leader === undefined) ?? []
  if (offline.length === 0) return undefined
  const holders = new Set(offline.flatMap(({ replicas }) => replicas.map(({ id }) => id)))
  return gap(`Some groups have no coordinator and are not listed: start broker ${[...holders].join(', ')}`)
}

/** Also false if this cannot be determined: Apache Kafka before 4.0 lists only running brokers. */
async function areAllBrokersUp(admin: Admin): Promise<boolean> {
  try {
    const { nodes } = await admin.describeCluster({ includeFencedBrokers: true })
    return nodes.every(({ isFenced }) => !isFenced)
  } catch (error) {
    if (hasCode(error, 'UNSUPPORTED_VERSION')) return false
    throw error
  }
}

/**
 * For a page or command that would otherwise report that there is nothing: a sentence on why the list of topics or
 * groups may be incomplete. It contains no topic's name, and a failure of the check is a reason too.
 */
export async function describeListGap(admin: Admin, list: 'topics' | 'groups'): Promise<string | undefined> {
  try {
    if (list === 'groups') return (await findGroupGap(admin))?.why
    return (await findGapByAcls(admin)) && 'Topics on which this user lacks the Describe permission are not included'
  } catch {
    return `The cluster did not report whether it has other ${list}`
  }
}
