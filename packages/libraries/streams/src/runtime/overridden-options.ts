// Refuses the options that an application cannot follow, because it sets them itself or leaves them to the brokers.
import { defaults, invalid, type SettingName, type StreamsSettings } from './settings.ts'

type Values = Readonly<Record<string, unknown>>

/** What the user has given, with camel-case names. */
interface GivenOptions {
  /** The options of each consumer, including those that all consumers share. */
  readonly consumers: readonly Values[]
  /** The options with the prefix `restore.consumer.` or `global.consumer.`. */
  readonly stateConsumers: readonly Values[]
  readonly producer: Values
  readonly taskAssignor: unknown
}

/** The settings of the assignor in the instances, which a streams group does not use. */
const ASSIGNOR_SETTINGS: readonly SettingName[] = [
  'num.standby.replicas',
  'acceptable.recovery.lag',
  'max.warmup.replicas',
  'rack.aware.assignment.strategy',
  'rack.aware.assignment.tags',
  'rack.aware.assignment.traffic_cost',
  'rack.aware.assignment.non_overlap_cost'
]

/** Throws INVALID_CONFIG. An option is accepted if it has the value that the application uses anyway. */
export function rejectOverridden(given: GivenOptions, settings: StreamsSettings): void {
  const { consumers, stateConsumers, producer, taskAssignor } = given
  if (settings['processing.guarantee'] === 'exactly_once_v2') {
    const advice =
      "processingGuarantee is exactly_once_v2, the default with a store, which reads only committed records. Remove isolationLevel, or also set processingGuarantee: 'at_least_once'"
    reject(consumers, 'isolationLevel', advice, 'read_committed')
  }
  reject(consumers, 'enableAutoCommit', 'offsets are committed with the state. Set commitIntervalMs instead', 'false')
  reject(consumers, 'groupId', 'the group is named after applicationId. Remove it', settings['application.id'])
  reject(consumers, 'groupProtocol', "set the application's groupProtocol instead", settings['group.protocol'])
  reject(consumers, 'partitionAssignmentStrategy', 'partitions are assigned as tasks. Set taskAssignor instead')
  reject(stateConsumers, 'groupInstanceId', 'only the main consumer joins a group. Remove the prefix')
  reject(stateConsumers, 'autoOffsetReset', 'stores are always restored completely. Remove it', 'earliest', 'none')
  reject([producer], 'transactionalId', 'each thread has an id that begins with applicationId. Remove it')
  if (settings['group.protocol'] !== 'streams') return

  const cause = "with groupProtocol: 'streams', the brokers assign the tasks."
  reject([{ taskAssignor }], 'taskAssignor', `${cause} Remove one of the two options`)
  for (const name of ASSIGNOR_SETTINGS) {
    const advice = name === 'num.standby.replicas' ? `Set streams.${name} on the group instead` : 'Remove it'
    reject([{ [name]: settings[name] }], name, `${cause} ${advice}`, String(defaults[name]))
  }
}

function reject(layers: readonly Values[], name: string, advice: string, ...accepted: readonly string[]): void {
  const isOverridden = ({ [name]: value }: Values): boolean =>
    value !== undefined && !accepted.some((each) => each.toLowerCase() === String(value).trim().toLowerCase())
  if (layers.some(isOverridden)) throw invalid(`${name} cannot apply: ${advice}`)
}
