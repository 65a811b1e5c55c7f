// Log levels from the variables of the Apache Kafka and Confluent images: KAFKA_LOG4J_ROOT_LOGLEVEL=WARN, and
// KAFKA_LOG4J_LOGGERS=kafka.controller=ERROR,state.change.logger=OFF for loggers by name, including those below them.

const LEVELS = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL', 'OFF'] as const
type Level = (typeof LEVELS)[number]

export interface LogLevels {
  readonly root: Level | undefined
  readonly levels: ReadonlyMap<string, Level>
  readonly warnings: readonly string[]
}

export function logLevelsFrom(env: Readonly<Record<string, string | undefined>>): LogLevels {
  const warnings: string[] = []
  const parseLevel = (variable: string, text: string): Level | undefined => {
    const level = LEVELS.find((each) => each === text.trim().toUpperCase())
    if (level !== undefined) return level
    warnings.push(`${variable}: ${text.trim() || 'nothing'} is not a log level: ${LEVELS.join(', ')}`)
    return undefined
  }
  const { KAFKA_LOG4J_ROOT_LOGLEVEL: root, KAFKA_LOG4J_LOGGERS: loggers = '' } = env
  const levels = new Map<string, Level>()
  for (const entry of loggers.split(',').filter((each) => each.trim() !== '')) {
    const [name, text = ''] = entry.split('=')
    const level = parseLevel('KAFKA_LOG4J_LOGGERS', text)
    if (level !== undefined) levels.set(name.trim(), level)
  }
  if (/-Dlog4j2?\.configuration/.test(`${env.KAFKA_LOG4J_OPTS} ${env.KAFKA_OPTS}`))
    warnings.push('Files of log4j are not read: KAFKA_LOG4J_ROOT_LOGLEVEL and KAFKA_LOG4J_LOGGERS set what is logged')
  return {
    root: root === undefined || root === '' ? undefined : parseLevel('KAFKA_LOG4J_ROOT_LOGLEVEL', root),
    levels,
    warnings
  }
}
