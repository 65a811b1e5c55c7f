import assert from 'node:assert/strict'
import { test } from 'node:test'
import { expandGrant, type Grant, listRisks, listRoleParameters, ROLE_NAMES, type RoleAcl } from '../src/grants.ts'

const expand = (grant: Grant): string[] =>
  expandGrant(grant).map((acl) => `${acl.operation} ${acl.resourceType} ${acl.patternType} ${acl.resourceName}`)

test('a role has an ACL for each name, and none for an omitted optional name', () => {
  assert.deepEqual(expand({ role: 'queue-producer', names: { queue: ['mail', 'sms', 'mail'] } }), [
    'WRITE TOPIC LITERAL mail.jobs',
    'DESCRIBE_CONFIGS TOPIC LITERAL mail.jobs',
    'WRITE TOPIC LITERAL sms.jobs',
    'DESCRIBE_CONFIGS TOPIC LITERAL sms.jobs'
  ])
  assert.deepEqual(
    expand({ role: 'producer', names: { topic: ['a'] } }),
    ['WRITE', 'CREATE', 'DESCRIBE'].map((operation) => `${operation} TOPIC LITERAL a`)
  )
})

test('a prefix applies to the given names, except *, and never to the fixed ones', () => {
  assert.deepEqual(expand({ role: 'consumer', names: { topic: ['a'], group: ['*'] }, isPrefix: true }), [
    'READ TOPIC PREFIXED a',
    'DESCRIBE TOPIC PREFIXED a',
    'READ GROUP LITERAL *'
  ])
  assert.doesNotMatch(expand({ role: 'schema-registry', names: {}, isPrefix: true }).join(), /PREFIXED/)
})

test('braces in a name stay text', () => {
  const names = { topic: ['a'], deadLetterTopic: ['b'], group: ['{topic}$&'] }
  assert.ok(expand({ role: 'dead-letter-consumer', names }).includes('READ GROUP LITERAL odradek-replay:b:{topic}$&'))
})

test('a grant is refused if a name is missing, superfluous, or would match other resources than intended', () => {
  const refused: [Grant, RegExp][] = [
    [{ role: 'consumer', names: { topic: ['a'] } }, /needs group/],
    [{ role: 'queue-worker', names: { queue: ['a'], topic: ['a'] } }, /takes no topic: it takes queue/],
    [{ role: 'consumer', names: { topic: ['a'], group: [''] } }, /empty group/],
    [{ role: 'queue-worker', names: { queue: ['*'] } }, /cannot be \* or a prefix/],
    [{ role: 'queue-worker', names: { queue: ['a', '*'] } }, /cannot be \* or a prefix/],
    [{ role: 'queue-worker', names: { queue: ['a'] }, isPrefix: true }, /cannot be \* or a prefix/],
    [{ role: 'streams-application', names: { applicationId: ['*'], input: ['a'] } }, /cannot be \* or a prefix/],
    [{ role: 'producer', names: { topic: ['a*'] } }, /"a\*" as topic/],
    [{ role: 'producer', names: { topic: Array(101).fill('a') } }, /at most 100/]
  ]
  for (const [grant, message] of refused) assert.throws(() => expandGrant(grant), { code: 'USAGE', message })
})

test('a prefix for one name leaves the other names literal', () => {
  assert.deepEqual(expand({ role: 'consumer', names: { topic: ['b'], group: ['g'] }, prefixes: { topic: ['a.'] } }), [
    'READ TOPIC LITERAL b',
    'DESCRIBE TOPIC LITERAL b',
    'READ TOPIC PREFIXED a.',
    'DESCRIBE TOPIC PREFIXED a.',
    'READ GROUP LITERAL g'
  ])
  const mirror = expand({ role: 'mirror-source', names: { target: ['east'] }, prefixes: { topic: ['a.'] } })
  assert.deepEqual(
    mirror.filter((acl) => acl.includes('PREFIXED')),
    ['READ TOPIC PREFIXED a.', 'DESCRIBE_CONFIGS TOPIC PREFIXED a.']
  )

  const derived = { group: ['g'], deadLetterTopic: ['d'] }
  assert.throws(() => expand({ role: 'dead-letter-consumer', names: derived, prefixes: { topic: ['a'] } }), {
    code: 'USAGE'
  })
  for (const prefix of ['', '*'])
    assert.throws(() => expand({ role: 'producer', names: {}, prefixes: { topic: [prefix] } }), { code: 'USAGE' })
})

test('only mirror-acls can change the cluster, and it reports that', () => {
  const isAdministrative = (acl: RoleAcl) => acl.resourceType === 'CLUSTER' && !acl.operation.startsWith('DESCRIBE')
  for (const role of ROLE_NAMES) {
    const grant = { role, names: Object.fromEntries(listRoleParameters(role).map((name) => [name, ['a']])) }
    const reported = listRisks(grant).flatMap(({ acls }) => acls)
    assert.deepEqual(reported.filter(isAdministrative), expandGrant(grant).filter(isAdministrative), role)
    assert.equal(expandGrant(grant).some(isAdministrative), role === 'mirror-acls', role)
  }
})
