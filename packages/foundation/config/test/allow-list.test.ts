import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkAllowed } from '../src/allow-list.ts'
import { validationMessage } from '../src/config-error.ts'

test('a client may name only a URL that cannot be overheard, and no file', () => {
  const urls = [
    'https://a.test',
    'http://localhost',
    'http://a.test',
    'http://localhost.a.test',
    'file:///keys',
    'ftp://localhost',
    'none'
  ]
  const refusal = (url: string) =>
    validationMessage(() => checkAllowed('listener.name.a.sasl.oauthbearer.jwks.endpoint.url', url))
  assert.deepEqual(
    urls.filter((url) => refusal(url) === undefined),
    urls.slice(0, 2)
  )
})

test('a bug in a check is not taken for its verdict', () => {
  assert.throws(() => validationMessage(() => assert.fail('a bug')), /a bug/)
})
