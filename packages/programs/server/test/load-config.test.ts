import assert from 'node:assert/strict'
import { resolve } from 'node:path'
import { test } from 'node:test'
import { developmentProperties } from '@odradek/config'
import { loadConfig } from '../src/run-server.ts'

test('a relative path in cordoned.log.dirs names the same directory as in log.dirs', () => {
  for (const [given, expected] of [
    ['second', [resolve('second')]],
    ['*', ['*']],
    ['', []]
  ] as const) {
    const properties = { ...developmentProperties({ port: 9092, dataDir: 'data,second' }), 'cordoned.log.dirs': given }
    assert.deepEqual(loadConfig({ properties, env: {} }).config.get('cordoned.log.dirs'), expected)
  }
})
