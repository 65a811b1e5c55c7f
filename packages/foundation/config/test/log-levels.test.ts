import assert from 'node:assert/strict'
import { test } from 'node:test'
import { logLevelsFrom } from '../src/log-levels.ts'

test('log levels follow the variables of container images', () => {
  const { root, levels, warnings } = logLevelsFrom({
    KAFKA_LOG4J_ROOT_LOGLEVEL: 'warn',
    KAFKA_LOG4J_LOGGERS: 'kafka.controller=ERROR, state.change.logger=off,'
  })
  assert.equal(root, 'WARN')
  assert.deepEqual(
    [...levels],
    [
      ['kafka.controller', 'ERROR'],
      ['state.change.logger', 'OFF']
    ]
  )
  assert.deepEqual(warnings, [])
  assert.deepEqual(logLevelsFrom({}), { root: undefined, levels: new Map(), warnings: [] })
})

test('unsupported variables are reported', () => {
  const { root, levels, warnings } = logLevelsFrom({
    KAFKA_LOG4J_ROOT_LOGLEVEL: 'loud',
    KAFKA_LOG4J_LOGGERS: 'kafka.controller',
    KAFKA_LOG4J_OPTS: '-Dlog4j2.configurationFile=config/log4j2.yaml'
  })
  assert.equal(root, undefined)
  assert.equal(levels.size, 0)
  assert.deepEqual(warnings, [
    'KAFKA_LOG4J_LOGGERS: nothing is not a log level: TRACE, DEBUG, INFO, WARN, ERROR, FATAL, OFF',
    'Files of log4j are not read: KAFKA_LOG4J_ROOT_LOGLEVEL and KAFKA_LOG4J_LOGGERS set what is logged',
    'KAFKA_LOG4J_ROOT_LOGLEVEL: loud is not a log level: TRACE, DEBUG, INFO, WARN, ERROR, FATAL, OFF'
  ])
})
