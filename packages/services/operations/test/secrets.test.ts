import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isSecret } from '../src/secrets.ts'

test('a secret is known by its name or by its value', () => {
  const secrets = {
    'database.password': 'x',
    'database.pwd': 'x',
    'db.pass': 'x',
    'connection.url': 'jdbc:oracle:thin:shop/x@db:1521/shop',
    'other.url': 'postgres://shop:x@db/shop',
    body: '{"user":"ann","password":"x"}',
    'gcp.keyfile': '{"type": "service_account", "private_key": "x"}',
    'http.headers': 'X-Auth:Bearer x'
  }
  for (const [name, value] of Object.entries(secrets)) assert.ok(isSecret(name, value), name)
})

test('ordinary settings are not secrets', () => {
  const settings = {
    'cache.bypass': 'true',
    'connection.url': 'jdbc:oracle:thin:@db:1521/shop',
    topics: 'tokens,passes',
    'key.converter': 'org.apache.kafka.connect.json.JsonConverter'
  }
  for (const [name, value] of Object.entries(settings)) assert.ok(!isSecret(name, value), name)
})
