import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AclBinding } from '@odradek/client'
import { expandGrant, findHeldGrants, formatGrant, type Grant, ROLE_NAMES, roleAclKey } from '@odradek/security'
import { listDoubts, listGrantConflicts, planRevocation } from '../src/access/roles.ts'

const principal = 'User:ann'
const MAIL = { queue: ['mail'] }
const consumer = (topic: string, group: string): Grant => ({
  role: 'consumer',
  names: { topic: [topic], group: [group] }
})
const PRODUCER: Grant = { role: 'producer', names: { topic: ['a'] } }
const WORKER: Grant = { role: 'queue-worker', names: MAIL }
const MIRROR: Grant = { role: 'mirror-target', names: { source: ['west'], group: ['g'] } }
const ACL_COPIER: Grant = { role: 'mirror-acls', names: {} }
const GRANTS: readonly Grant[] = [
  PRODUCER,
  { role: 'producer', names: { topic: ['a'], transactionalId: ['t'] } },
  { role: 'producer', names: { topic: ['b'], transactionalId: ['t'] } },
  consumer('a', 'g'),
  consumer('b', 'g'),
  consumer('a', 'h'),
  consumer('*', 'g'),
  consumer('mail.jobs', 'h'),
  { role: 'consumer', names: { group: ['g'] }, prefixes: { topic: ['a'] } },
  { role: 'dead-letter-consumer', names: { topic: ['a'], group: ['g'], deadLetterTopic: ['dead'] } },
  { role: 'dead-letter-consumer', names: { topic: ['b'], group: ['h'], deadLetterTopic: ['dead'] } },
  { role: 'queue-producer', names: MAIL },
  WORKER,
  { role: 'queue-worker', names: { queue: ['sms'] } },
  { role: 'queue-operator', names: MAIL },
  { role: 'queue-creator', names: MAIL },
  { role: 'queue-results-writer', names: MAIL },
  { role: 'queue-results-reader', names: MAIL },
  { role: 'streams-application', names: { applicationId: ['app'], input: ['a'], output: ['b'] } },
  { role: 'streams-application', names: { applicationId: ['g'], input: ['a'] } },
  { role: 'connect-worker', names: { group: ['g'], topic: ['configs', 'offsets'] } },
  { role: 'mirror-source', names: { target: ['east'] }, prefixes: { topic: ['a'] } },
  MIRROR,
  { role: 'mirror-target', names: { source: ['north'] } },
  { role: 'outbox-relay', names: { topic: ['a'] } },
  { role: 'schema-registry', names: {} },
  { role: 'http-service', names: { topic: ['a'] } },
  { role: 'backup', names: {} }
]

function toAcls(grants: readonly Grant[], more: Partial<AclBinding> = {}) {
  const acls = new Map(grants.flatMap((grant) => expandGrant(grant)).map((acl) => [roleAclKey(acl), acl]))
  return Array.from(
    acls.values(),
    (acl) => ({ ...acl, principal, host: '*', permission: 'ALLOW', ...more }) as Required<AclBinding>
  )
}

const revoke = (grant: Grant, held: readonly Grant[], keep?: string[]) =>
  planRevocation({ principal, grant }, toAcls([grant, ...held]), keep)

test("a user's only role is recognized, and revoked completely without a question", () => {
  assert.deepEqual(new Set([...GRANTS, ACL_COPIER].map(({ role }) => role)), new Set(ROLE_NAMES))
  for (const grant of GRANTS) {
    assert.deepEqual(findHeldGrants(toAcls([grant])).map(formatGrant), [formatGrant(grant)])
    const { removed, question, remarks } = revoke(grant, [])
    assert.deepEqual({ removed, question, remarks }, { removed: expandGrant(grant), question: undefined, remarks: [] })
  }
})

test('a revocation never breaks another role silently, and can keep it whole', () => {
  for (const [grant, other] of GRANTS.flatMap((a) => GRANTS.map((b) => [a, b]))) {
    const what = `${formatGrant(grant)} beside ${formatGrant(other)}`
    const needed = new Set(expandGrant(other).map(roleAclKey))
    const isIncluded = needed.isSubsetOf(new Set(expandGrant(grant).map(roleAclKey)))
    if (isIncluded && grant.role === other.role) continue

    const breaks = (keep?: string[]) => revoke(grant, [other], keep).removed.some((acl) => needed.has(roleAclKey(acl)))
    if (!breaks()) continue

    const { question, others } = revoke(grant, [other])
    assert.ok(question !== undefined || isIncluded, what)
    assert.ok(
      others.some((each) => each.grant.role === other.role && each.isBroken),
      what
    )
    assert.equal(breaks([other.role]), false, what)
  }
})

test('roles that share nothing, or only an implied Describe, raise no question', () => {
  for (const [grant, other] of [
    [WORKER, consumer('a', 'g')],
    [consumer('a', 'g'), WORKER],
    [WORKER, { role: 'queue-worker', names: { queue: ['sms'] } }],
    [consumer('a', 'g'), PRODUCER]
  ] satisfies Grant[][]) {
    assert.equal(revoke(grant, [other]).question, undefined, formatGrant(grant))
  }
  assert.deepEqual(revoke(consumer('a', 'g'), [PRODUCER]).kept.map(roleAclKey), ['TOPIC LITERAL DESCRIBE a'])
})

test('one of several grants of a role is kept by its label, and an unknown label is refused', () => {
  const held = [consumer('b', 'g'), consumer('c', 'h')]
  const { kept } = revoke(consumer('a', 'g'), held, ['consumer --topic b --topic c --group g'])
  assert.deepEqual(kept.map(roleAclKey), ['GROUP LITERAL READ g'])
  assert.throws(() => revoke(consumer('a', 'g'), held, ['producer']), { code: 'CONFLICT' })
})

test('a revocation removes the ACL that the role had in 0.11, and only that one if the role is kept', () => {
  const east: Grant = { role: 'mirror-target', names: { source: ['east'] } }
  const alter = 'CLUSTER LITERAL ALTER kafka-cluster'
  for (const held of [[ACL_COPIER], [ACL_COPIER, east]])
    assert.deepEqual(revoke(MIRROR, held, ['mirror-target']).removed.map(roleAclKey), [alter])
  assert.ok(revoke(MIRROR, [ACL_COPIER]).removed.map(roleAclKey).includes(alter))
  assert.deepEqual(revoke(MIRROR, [ACL_COPIER], ['mirror-acls']).kept.map(roleAclKey), [alter])
})

const STREAMS: Grant = { role: 'streams-application', names: { applicationId: ['app'], input: ['orders-eu'] } }

test('a revocation invents no role from the names of two others', () => {
  const orders = consumer('orders', 'g1')
  for (const [grant, other] of [
    [orders, consumer('payroll', 'g2')],
    [orders, STREAMS],
    [STREAMS, orders]
  ]) {
    const { removed, question, others, remarks } = revoke(grant, [other])
    assert.deepEqual({ removed, question, others }, { removed: expandGrant(grant), question: undefined, others: [] })
    assert.match(remarks.join(), new RegExp(`keeps ${formatGrant(other)},`))
  }
  assert.deepEqual(revoke(orders, [consumer('payroll', 'g2')], ['consumer']).kept, [])
  assert.deepEqual(revoke(orders, [STREAMS], ['streams-application']).kept.map(roleAclKey), [
    'TOPIC LITERAL READ orders'
  ])
})

test('among many roles, only the granted ones are shown, and none is evidence for keeping an unshared ACL', () => {
  const grants: Grant[] = [
    { role: 'producer', names: { topic: ['events'] } },
    consumer('orders', 'g1'),
    { role: 'dead-letter-consumer', names: { topic: ['events'], group: ['g2'], deadLetterTopic: ['dead'] } },
    WORKER,
    STREAMS
  ]
  for (let subset = 1; subset < 2 ** grants.length; subset++) {
    const held = grants.filter((_, at) => subset & (1 << at))
    assert.deepEqual(findHeldGrants(toAcls(held)).map(formatGrant), held.map(formatGrant))
    for (const grant of held) {
      const evident = revoke(grant, held).others.filter(({ isEvident }) => isEvident)
      assert.deepEqual(
        evident.map(({ label }) => label),
        [],
        formatGrant(grant)
      )
    }
  }
  assert.deepEqual(findHeldGrants(toAcls([ACL_COPIER])), [])
})

test('a role that the user does not hold is not revoked without a decision', () => {
  const partial = toAcls([MIRROR]).filter(({ resourceType }) => resourceType === 'GROUP')
  assert.match(String(planRevocation({ principal, grant: MIRROR }, partial).question), /only some/)

  const foreign = [{ principal: 'User:bob' }, { host: '10.0.0.1' }, { permission: 'DENY' as const }]
  const acls = foreign.flatMap((more) => toAcls([MIRROR], more))
  assert.throws(() => planRevocation({ principal, grant: MIRROR }, acls), { code: 'NOT_FOUND' })
})

test('a revocation reports what other ACLs still allow, and a grant what they deny', () => {
  const grant = consumer('a', 'g')
  for (const more of [{ principal: 'User:*' }, { host: '10.0.0.1' }, { patternType: 'PREFIXED' as const }]) {
    const { remarks } = planRevocation({ principal, grant }, [...toAcls([grant]), ...toAcls([grant], more)])
    assert.equal(remarks.filter((remark) => remark.includes('still allowed')).length, 3)
    assert.equal(listGrantConflicts({ principal, grant }, toAcls([grant], { ...more, permission: 'DENY' })).length, 3)
  }
  assert.deepEqual(
    listGrantConflicts({ principal, grant }, toAcls([grant], { principal: 'User:bob', permission: 'DENY' })),
    []
  )
})

test("a principal type in the wrong case and a queue's topic are doubtful", () => {
  const count = (user: string, queue: string, ...topics: string[]) =>
    listDoubts({ principal: user, grant: { role: 'queue-worker', names: { queue: [queue] } } }, new Set(topics)).length
  const doubtful = [count('user:ann', 'mail'), count(principal, 'mail.jobs'), count(principal, 'mail.jobs.failed')]
  const fine = [count('Group:ops', 'mail'), count(principal, 'jobs'), count(principal, 'mail.jobs', 'mail.jobs.jobs')]
  assert.deepEqual(
    [doubtful, fine],
    [
      [1, 1, 1],
      [0, 0, 0]
    ]
  )
})

test('a revocation reports only the other user groups that keep some of its permissions', () => {
  const grant = consumer('a', 'g')
  const ofGroups = [
    ...toAcls([consumer('a', 'h')], { principal: 'Group:topic' }),
    ...toAcls([grant], { principal: 'Group:same' }),
    ...toAcls([consumer('b', 'h')], { principal: 'Group:unrelated' }),
    ...toAcls([grant], { principal: 'Group:denied', permission: 'DENY' }),
    ...toAcls([grant], { principal: 'User:bob' })
  ]
  for (const [loser, groups] of [
    [principal, 'Group:same, Group:topic'],
    ['Group:same', 'Group:topic']
  ]) {
    const { remarks } = planRevocation({ principal: loser, grant }, [...toAcls([grant]), ...ofGroups])
    assert.deepEqual(remarks, [`Members of ${groups} keep some of these permissions`])
  }
})
