import assert from 'node:assert/strict'
import { test } from 'node:test'
import { kerberosNamer } from '../src/kerberos-names.ts'

const namer = kerberosNamer(['RULE:[1:partner-$1@$0](.*@PARTNER\\.COM)s/@.*///L', 'DEFAULT'])
const name = (principal: string) => namer({ principal, defaultRealm: 'A.COM' })

test('the first rule that applies names a principal', () => {
  assert.deepEqual(['Ann@PARTNER.COM', 'kafka/host@A.COM'].map(name), ['partner-ann', 'kafka'])
})

test('a principal that could be taken for another gets no name', () => {
  for (const principal of ['ann@B.COM', 'ann', 'ann\\/x@A.COM', 'ann\\@A.COM@B.COM', 'ann\ufffd@A.COM'])
    assert.throws(() => name(principal), { code: 'SASL_AUTHENTICATION_FAILED' }, principal)
})

test('a rule may leave no separator in a name', () => {
  for (const rule of ['RULE:[2:$1/$2]', 'RULE:[2:$1@$0]'])
    assert.throws(() => kerberosNamer([rule])({ principal: 'ann/host@A.COM', defaultRealm: 'A.COM' }), /leaves \/ or @/)
})

test('an invalid rule is refused, and a rule applies only to principals with its number of parts', () => {
  for (const rule of ['RULE', 'RULE:[1:$1]([)'])
    assert.throws(() => kerberosNamer([rule]), { code: 'PRINCIPAL_RULES_INVALID' })
  assert.throws(() => name('ann/admin@PARTNER.COM'), /No rule/)
  assert.throws(() => kerberosNamer(['RULE:[1:$2]'])({ principal: 'ann@A.COM', defaultRealm: '' }), /has no part/)
})
