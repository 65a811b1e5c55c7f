import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { LOGGER_NAMES } from '../../packages/node/broker/src/cluster/logger-names.ts'

const SOURCES = '../../packages/*/{broker,coordinator,metadata,raft,storage,transport}/src/**/*.ts'
/** A name of a logger, as a constant or after a level. */
const LOGGER_NAME = /(?:LOGGER =|'(?:TRACE|DEBUG|INFO|WARN|ERROR|FATAL)',)\s+'((?:kafka|org\.apache\.kafka)\.[\w.]+)'/g

test('a node lists no logger that none of its parts writes to', () => {
  const texts = globSync(join(import.meta.dirname, SOURCES)).map((path) => readFileSync(path, 'utf8'))
  const used = new Set(texts.flatMap((text) => Array.from(text.matchAll(LOGGER_NAME), ([, name]) => name)))

  assert.deepEqual(new Set(LOGGER_NAMES).difference(used), new Set())
})
