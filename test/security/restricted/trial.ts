// Runs one program in a new restricted cluster, in virtual time.
import { Kafka } from '@odradek/queue'
import { expandGrant, type RoleAcl } from '@odradek/security'
import { withCluster } from '@odradek/testkit/cluster'
import type { World } from '@odradek/world'
import {
  ACL_OPERATIONS,
  ACL_RESOURCES,
  strimziName
} from '../../../packages/services/operations/src/apply/user-names.ts'
import { topic } from '../../apply/resources.ts'
import { declareUser, Restrictions, restrictedOptions } from '../../cluster/restricted/restrictions.ts'
import { CLIENT_PROGRAMS, type Program, QUEUE_PROGRAMS, STREAMS_PROGRAMS, type Topics } from './applications.ts'
import { SERVICES, type SimulatedSite } from './services.ts'

export type AnyProgram = Program<SimulatedSite>

export const PROGRAMS: readonly AnyProgram[] = [...CLIENT_PROGRAMS, ...QUEUE_PROGRAMS, ...STREAMS_PROGRAMS, ...SERVICES]

const SETTINGS = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
  'group.streams.initial.rebalance.delay.ms': '0',
  'metadata.max.idle.interval.ms': '0'
}
const RUN_MS_MAX = 90_000
/** Longer than the reconciler's interval. */
const AFTERMATH_MS = 11_000

export interface Trial {
  /** The program's own topics exist already. */
  readonly isPrepared?: boolean
  /** Replaces the declaration of the user with its roles. */
  readonly user?: string
  readonly hasPolicy?: boolean
}

export interface Outcome {
  readonly error: unknown
  /** The program's warnings and logged errors, and what the reconciler has changed back. */
  readonly complaints: readonly string[]
}

export const listAcls = ({ grants }: AnyProgram): RoleAcl[] => grants.flatMap((grant) => expandGrant(grant))

export function declareTopics(topics: Topics = {}): string {
  return Object.entries(topics)
    .map(([name, spec]) => topic(name, spec))
    .join('')
}

export function declareAcls(name: string, acls: readonly RoleAcl[]): string {
  const rules = acls.map(({ resourceType, resourceName, patternType, operation }) => ({
    resource: {
      type: strimziName(ACL_RESOURCES, resourceType),
      name: resourceName,
      patternType: patternType === 'PREFIXED' ? 'prefix' : 'literal'
    },
    operations: [strimziName(ACL_OPERATIONS, operation)]
  }))
  return declareUser(name, [], rules)
}

/** Adds each warning and logged error to `lines`, followed by its cause. */
export function recordComplaints(world: World, lines: string[], expected?: RegExp): World {
  const log: World['logger']['log'] = (level, _, message, error) => {
    if (expected?.test(message)) return
    if (level === 'WARN' || level === 'ERROR') lines.push(error === undefined ? message : `${message}: ${error}`)
  }
  return { ...world, logger: { log, isEnabled: (level) => level === 'WARN' || level === 'ERROR' } }
}

export function unlessFailed(waiting: Promise<void>, running: Promise<unknown> = waiting): Promise<void> {
  return Promise.race([waiting, running.then(() => waiting)])
}

export async function runTrial(program: AnyProgram, trial: Trial = {}): Promise<Outcome> {
  const { name, grants, topics, ownTopics } = program
  const { isPrepared = false, user = declareUser(name, grants), hasPolicy = true } = trial
  let outcome: Outcome = { error: 'not run', complaints: [] }

  await withCluster(restrictedOptions([name], SETTINGS), async (cluster) => {
    const declarations = user + declareTopics({ ...topics, ...(isPrepared && ownTopics) })
    const restrictions = await Restrictions.start(cluster, declarations)
    const logged: string[] = []
    const world = recordComplaints(cluster.sim.node('program').world, logged, program.expectedWarning)
    const login = { ...restrictions.login(name, world), ...(!hasPolicy && { world }) }
    const site: SimulatedSite = {
      cluster,
      login,
      kafka: new Kafka(login),
      root: cluster.kafka,
      sleep: (ms) => cluster.sleep(ms),
      until: (isDone, running) => unlessFailed(cluster.until(isDone, 20_000), running)
    }

    await program.prepare?.(site)
    const hanging = cluster.sleep(RUN_MS_MAX).then(() => new Error('the program hangs'))
    const error = await Promise.race([program.run(site).catch((failure) => failure), hanging])
    if (error === undefined) await cluster.sleep(AFTERMATH_MS)
    outcome = { error, complaints: [...logged, ...restrictions.corrections] }
  })
  return outcome
}
