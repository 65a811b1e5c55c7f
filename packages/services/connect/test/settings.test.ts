import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setting } from '@odradek/config/define'
import { definePluginSettings } from '../src/settings.ts'

test("errors in a plug-in's settings identify the setting as data", () => {
  const { read } = definePluginSettings({ mode: setting.required(setting.oneOf(['a', 'b'])) })
  assert.throws(() => read({}), { code: 'CONFIG_INVALID', reason: 'SETTING_MISSING', details: { setting: 'mode' } })
  assert.throws(() => read({ mode: 'c' }), {
    reason: 'SETTING_INVALID',
    details: { setting: 'mode', problem: 'String must be one of: a, b' }
  })
})
