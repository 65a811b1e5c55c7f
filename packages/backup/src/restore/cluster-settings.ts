// The dynamic settings, ACLs and quotas that a restore of a whole cluster adds. Those that the cluster has stay.
import type { AclBinding } from '@odradek/client'
import { aclKey, configResourceKey, quotaEntityKey } from '@odradek/client/admin'
import type { Configs, SavedSettings } from '../archive/manifest.ts'
import { toConfigs } from '../inheritance.ts'
import type { Job } from '../job.ts'
import { hasCode } from '../steps.ts'
import { type Brokers, MIN_ISR } from './brokers.ts'
import type { Planning } from './options.ts'
import { isQueue, type Target } from './targets.ts'
import { isLessSafe } from './topic-settings.ts'

export type Additions = Pick<SavedSettings, 'configs' | 'acls' | 'quotas'>

type Values<V> = Readonly<Record<string, V>>

/** Finds what the cluster lacks, and lets it validate that. `ofCluster` replaces the saved settings of all brokers. */
export async function planAdditions(job: Planning, saved: SavedSettings, ofCluster: Configs): Promise<Additions> {
  const others = saved.configs.filter(({ type }) => type !== 'BROKER')
  const additions = {
    configs: await findLackingConfigs(job, [{ type: 'BROKER', name: '', configs: ofCluster }, ...others]),
    quotas: await findLackingQuotas(job, saved.quotas),
    acls: await findLackingAcls(job, saved.acls)
  }
  if (saved.secrets.length > 0)
    job.reporter.warn(`A backup has no secrets. Set them again: ${saved.secrets.join(', ')}.`)

  await addConfigs(job, additions, { validateOnly: true })
  await addQuotas(job, additions, { validateOnly: true })
  return additions
}

/**
 * Leaves out the settings of all brokers that would endanger the records of a topic that is not restored, and names
 * the other settings and the ACLs that such a cluster gets: it is in use, and may have removed them on purpose.
 */
export async function spareOtherTopics(
  { admin, reporter }: Job,
  additions: Additions,
  { restored, brokers }: { readonly restored: ReadonlySet<string>; readonly brokers: Brokers }
): Promise<Additions> {
  const other = [...(await admin.listTopics()).keys()].find((name) => !restored.has(name))
  if (other === undefined) return additions

  const isHarmless = ([name, value]: [string, string]): boolean => {
    if (!isLessSafe({ [name]: value }, brokers)) return true

    reporter.warn(
      `${name}=${value} of all brokers is not restored, because other topics, such as ${other}, could lose records by it.`
    )
    return false
  }
  const configs = additions.configs.map((resource) => {
    if (resource.type !== 'BROKER') return resource
    return { ...resource, configs: Object.fromEntries(Object.entries(resource.configs).filter(isHarmless)) }
  })

  for (const [name, value] of Object.entries(configs.find(({ type }) => type === 'BROKER')?.configs ?? {})) {
    const advice = 'odradek config changes that, and a restore with --topic leaves it alone'
    reporter.warn(`All brokers get ${name}=${value}, also for other topics, such as ${other}: ${advice}.`)
  }

  const principals = [...new Set(additions.acls.map(({ principal }) => principal))]
  if (principals.length > 0) {
    reporter.warn(`ACLs of ${principals.join(', ')} return, also if they were revoked. --skip-acls leaves them out.`)
  }
  return { ...additions, configs }
}

/** The settings that the groups of restored queues lack. Without them a worker would begin after the jobs that wait. */
export async function planQueueGroups(job: Planning, targets: readonly Target[]): Promise<Additions['configs']> {
  const saved = targets.filter(isQueue).flatMap(({ name, source: { manifest, topic } }) => {
    const ofGroup = manifest.settings.configs.filter((each) => each.type === 'GROUP' && each.name === topic.name)
    return ofGroup.map((resource) => ({ ...resource, name }))
  })

  const configs = await findLackingConfigs(job, saved)
  await addConfigs(job, { configs }, { validateOnly: true })
  return configs
}

export async function addConfigs(
  { admin }: Job,
  additions: Pick<Additions, 'configs'>,
  { validateOnly = false } = {}
): Promise<void> {
  const changes = additions.configs.map(({ type, name, configs }) => {
    return { type, name, ops: Object.entries(configs).map(([name, value]) => ({ name, value })) }
  })
  await admin.incrementalAlterConfigs(changes, { validateOnly })
}

export async function addQuotas({ admin }: Job, additions: Additions, { validateOnly = false } = {}): Promise<void> {
  const changes = additions.quotas.map(({ entity, quotas }) => ({ entity, ops: quotas }))
  await admin.alterClientQuotas(changes, { validateOnly })
}

/** Undefined when nothing is lacking. */
function findLacking<V>(
  { reporter }: Job,
  owner: string,
  { saved, present = {} }: { saved: Values<V>; present: Values<V> | undefined }
): Values<V> | undefined {
  const lacking: Record<string, V> = {}

  for (const [name, value] of Object.entries(saved)) {
    // Every new cluster has a dynamic minimum ISR that nobody chose, so a lower one is raised.
    const isTooLow = name === MIN_ISR && Number(present[name]) < Number(value)

    if (present[name] === undefined || isTooLow) lacking[name] = value
    else if (present[name] !== value)
      reporter.warn(`${name} of ${owner} stays ${present[name]}; the backup has ${value}.`)
  }
  return Object.keys(lacking).length === 0 ? undefined : lacking
}

async function findLackingConfigs(job: Job, resources: Additions['configs']): Promise<Additions['configs']> {
  const described = await job.admin.describeConfigs(resources.map(({ type, name }) => ({ type, name })))

  return resources.flatMap(({ type, name, configs: saved }) => {
    const ownSource = type === 'BROKER' ? 'DYNAMIC_DEFAULT_BROKER_CONFIG' : `DYNAMIC_${type}_CONFIG`
    const { entries } = described.get(configResourceKey({ type, name }))!
    const present = toConfigs([...entries.values()].filter(({ source }) => source === ownSource))

    const configs = findLacking(job, name || 'all brokers', { saved, present })
    return configs === undefined ? [] : [{ type, name, configs }]
  })
}

async function findLackingQuotas(job: Job, entities: Additions['quotas']): Promise<Additions['quotas']> {
  const described = await job.admin.describeClientQuotas()
  const byEntity = new Map(described.map(({ entity, quotas }) => [quotaEntityKey(entity), quotas]))

  return entities.flatMap(({ entity, quotas: saved }) => {
    const key = quotaEntityKey(entity)
    const quotas = findLacking(job, key, { saved, present: byEntity.get(key) })
    return quotas === undefined ? [] : [{ entity, quotas }]
  })
}

async function findLackingAcls(
  { admin, gaps, options }: Planning,
  saved: readonly AclBinding[]
): Promise<AclBinding[]> {
  if (saved.length === 0 || options.skipsAcls) return []

  try {
    const present = new Set((await admin.describeAcls()).map(aclKey))
    return saved.filter((acl) => !present.has(aclKey(acl)))
  } catch (error) {
    if (!hasCode(error, 'SECURITY_DISABLED')) throw error
    gaps.addWithRemedy(
      'This cluster has no authorizer for the ACLs, so everybody could read its topics. Start it with --secure, or add --skip-acls.'
    )
    return []
  }
}
