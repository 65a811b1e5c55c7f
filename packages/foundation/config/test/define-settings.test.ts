import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defineSettings, setting } from '../src/define-settings.ts'

const settings = defineSettings(
  {
    path: setting.string(),
    port: setting.wholeNumber(80, { min: 1, max: 99 }),
    enabled: setting.boolean(true),
    store: setting.oneOf(['rocksDB', 'in_memory'], 'in_memory'),
    tags: setting.list()
  },
  ({ name, text, expected }) => new Error(`${name}=${text} must be ${expected}`)
)

test('strings and values are read with their types, and missing settings get their defaults', () => {
  const defaults = { path: undefined, port: 80, enabled: true, store: 'in_memory', tags: [] }
  assert.deepEqual([settings.defaults, settings.read({ port: null, other: 'x' })], [defaults, defaults])
  const wanted = { path: '', port: 99, enabled: false, store: 'rocksDB', tags: ['a', 'b'] }
  assert.deepEqual(settings.read({ path: ' ', port: ' 99', enabled: 'FALSE', store: 'rocksdb', tags: 'a, ,b' }), wanted)
  assert.deepEqual(settings.read(wanted), wanted)
  assert.deepEqual([settings.has('port'), settings.has('toString')], [true, false])
})

test('an invalid value is refused with the valid ones', () => {
  for (const port of ['', '0', '100', '1.5', 'x'])
    assert.throws(() => settings.get({ port }, 'port'), { message: `port=${port} must be a whole number from 1 to 99` })
  assert.throws(() => settings.read({ enabled: 'yes' }), /true or false/)
  assert.throws(() => settings.read({ store: 'disk' }), /rocksDB or in_memory/)
})

test('the table describes its settings for forms', () => {
  const { path, port, store } = settings.descriptions
  assert.deepEqual(path, {})
  assert.deepEqual(port, { type: 'INT', default: '80' })
  assert.deepEqual(store, { values: ['rocksDB', 'in_memory'], isCaseless: true, default: 'in_memory' })
})

test('a row can be required, exact or verbatim, hide its default, and be read under a synonym', () => {
  const { get, descriptions } = defineSettings(
    {
      size: setting.required(setting.int(undefined, { min: 1 })),
      mode: setting.hidingDefault(setting.caseSensitive(setting.oneOf(['copy'], 'copy'))),
      slot: setting.matching(setting.string('a'), /^[a-z]+$/, 'letters'),
      delimiter: { ...setting.string('.'), isVerbatim: true }
    },
    ({ name, isMissing }) => new Error(`${name} is ${isMissing ? 'missing' : 'invalid'}`)
  )
  assert.throws(() => get({}, 'size'), /size is missing/)
  assert.throws(() => get({ old: '0' }, 'size', 'old'), /old is invalid/)
  assert.throws(() => get({ mode: 'COPY' }, 'mode'), /mode is invalid/)
  assert.throws(() => get({ slot: 'a-b' }, 'slot'), /slot is invalid/)
  assert.deepEqual(
    [get({ old: '2' }, 'size', 'old'), get({}, 'mode'), get({ delimiter: ' ' }, 'delimiter')],
    [2, 'copy', ' ']
  )
  assert.deepEqual(descriptions.size, { type: 'INT', required: true })
  assert.deepEqual(descriptions.mode, { values: ['copy'], isCaseless: false })
})
