// Words the warning about a declaration that a topic does not follow.
import { counted } from '@odradek/base'
import { DEAD_LETTER_SETTINGS, type Obstacle, REMOVED_LIMIT, type TopicDeclaration } from '@odradek/protocol'

/** Completes the sentence "To apply it, …", for settings in the form `name=value name=value`. */
export type Advice = (topic: string, settings: string) => string

interface Findings {
  readonly topic: string
  readonly declaration: TopicDeclaration & { readonly numPartitions?: number | undefined }
  readonly partitionCount: number | undefined
  readonly obstacles: readonly Obstacle[]
}

const REASONS: Readonly<Record<Obstacle['reason'], string>> = {
  operator: "the topic's current value counts as an operator's",
  fixed: 'a declaration never changes this setting',
  keepsFewer: 'a declaration never makes a topic keep fewer records',
  denied: 'this user lacks the permission AlterConfigs',
  refused: 'the brokers refuse it'
}

const setByCommand: Advice = (topic, settings) => `run "odradek config set topic ${topic} ${settings}"`

/** Undefined if there is nothing to report. A topic with more partitions than declared has been scaled on purpose. */
export function describeObstacles(findings: Findings, advise = setByCommand): string | undefined {
  const { topic, declaration, partitionCount = -1, obstacles } = findings
  const { settings, numPartitions = 0 } = declaration
  const format = ({ name }: Obstacle): string =>
    `${name}=${{ ...DEAD_LETTER_SETTINGS, ...settings }[name] ?? REMOVED_LIMIT}`

  const problems = obstacles.map((obstacle) => {
    const { name, reason, message } = obstacle
    const purpose = name in settings ? '' : ', which keeps dead letters from expiring'
    return `${format(obstacle)}${purpose}: ${REASONS[reason]}${message ? ` (${message})` : ''}`
  })
  if (partitionCount > 0 && partitionCount < numPartitions) {
    problems.push(`${counted(numPartitions, 'partition')}: it has ${partitionCount}, and adding some would move keys`)
  }
  if (problems.length === 0) return undefined

  const possible = obstacles.filter(({ reason }) => reason !== 'refused')
  const advice = possible.length === 0 ? '' : `. To apply it, ${advise(topic, possible.map(format).join(' '))}`
  const alternative = obstacles.some(({ name }) => !(name in settings))
    ? '. To let dead letters expire, set another value on the topic itself'
    : ''
  return `The topic ${topic} does not have the declared ${problems.join('; nor ')}${advice}${alternative}`
}
