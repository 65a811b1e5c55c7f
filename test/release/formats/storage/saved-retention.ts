// The file in which `odradek start` saves the retention and cleanup settings of its last run.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { BrokerConfig } from '@odradek/config'
import { checkProtections, saveProtections } from '../../../../packages/programs/server/src/saved-protections.ts'
import { archived } from '../archive.ts'

const SETTINGS = { 'log.retention.hours': '-1', 'log.cleanup.policy': 'compact' }

const configOf = (settings: Record<string, string>) =>
  new BrokerConfig(new Map(Object.entries({ 'log.dirs': 'data', ...settings })))

export const savedRetention = archived({
  name: 'saved-retention',
  title: 'a startup that omits the retention settings of the last run is refused',

  async record() {
    mkdirSync('data')
    await saveProtections(configOf(SETTINGS))
  },

  async verify() {
    await checkProtections(configOf(SETTINGS))
    await assert.rejects(
      checkProtections(configOf({})),
      /add --override log.retention.hours=-1 --override log.cleanup.policy=compact\./
    )
  }
})
