// The rules of docs/internals/operations.md for users: their rights, and the order of their passwords.
// Runs alone, because passwords.ts replaces the salting of passwords.
import assert from 'node:assert/strict'
import { executePlan, parseDeclarations, planApply } from '@odradek/operations/apply'
import './model/passwords.ts'
import { Services } from './model/services.ts'
import { odradek, parseAcl, readFacts, watch } from './operator.ts'
import { allowing, connector, topic, user } from './resources.ts'
import { ORDERS, scenario, signal } from './scene.ts'

scenario('a declared user is complete, and other principals stay', async ({ cluster, apply, refuse }) => {
  await cluster.admin.createAcls([parseAcl('ALLOW bob READ GROUP g')])
  await apply(user('ann', { ...allowing('Read group g', 'Read group *'), quotas: { producerByteRate: 5 } }))

  const file = user('ann', allowing('Read group g', 'Describe group h'))
  const { writes } = await watch(cluster, () => odradek(cluster, 'apply -', file))
  assert.ok(writes.indexOf('CreateAcls') < writes.indexOf('DeleteAcls'))
  const acls = ['ALLOW ann DESCRIBE GROUP h', 'ALLOW ann READ GROUP g', 'ALLOW bob READ GROUP g']
  assert.deepEqual(await readFacts(cluster), { topics: {}, acls, quotas: {} })

  await refuse(user('ann deleted', ''), /needs --allow-delete/)
  await apply(user('ann deleted', ''), '--allow-delete')
  assert.deepEqual((await readFacts(cluster)).acls, ['ALLOW bob READ GROUP g'])
})

scenario('odradek acl grant and a declared role give the same ACLs', async ({ cluster, apply }) => {
  const grant = (line: string) => odradek(cluster, `acl grant ann ${line}`)
  const readAcls = () => cluster.sleep(100).then(async () => (await readFacts(cluster)).acls)

  assert.match((await grant('queue-producer --queue mail --dry-run')).out, /TOPIC LITERAL mail.jobs: WRITE/)
  assert.match((await grant('queue-producer')).text, /needs --queue/)
  assert.match((await grant('adder --queue mail')).text, /ROLE must be one of/)
  assert.deepEqual(await readAcls(), [])

  assert.equal((await grant('queue-producer --queue mail')).code, 0)
  assert.deepEqual(await readAcls(), ['ALLOW ann DESCRIBE_CONFIGS TOPIC mail.jobs', 'ALLOW ann WRITE TOPIC mail.jobs'])
  const declared = user('ann', { authorization: { roles: [{ role: 'queue-producer', queue: 'mail' }] } })
  assert.match(await apply(declared), /No changes/)
})

scenario('a grant reports what else its role allows, and apply does so once', async ({ cluster, apply }) => {
  const grant = async (line: string) => (await odradek(cluster, `acl grant ann ${line} --dry-run`)).text
  assert.match(await grant('mirror-acls'), /can also grant itself any permission/)
  assert.doesNotMatch(await grant('mirror-target --source west'), /WARNING|CLUSTER/)
  assert.doesNotMatch(await grant('mirror-target --source west --narrow'), /WARNING|CLUSTER/)
  assert.match(await grant('queue-worker --queue mail.jobs'), /WARNING: mail.jobs looks like a topic/)

  const declare = (role: object) => user('ann', { authorization: { roles: [role] } })
  const worker = declare({ role: 'connect-worker', group: 'g', topicPrefix: 'connect-' })
  assert.match(await apply(worker), /topic connect- \(prefix\).*can also read the passwords/s)
  assert.doesNotMatch(await apply(worker), /can also/)
  assert.doesNotMatch(await apply(declare({ role: 'mirror-target', source: 'west', narrow: true })), /on the cluster/)
})

scenario("the doctor's advice and apply remove the cluster ACLs of 0.11's roles", async ({ cluster, apply }) => {
  const run = async (line: string) => {
    await cluster.sleep(100)
    return await odradek(cluster, line)
  }
  const readAcls = () => cluster.sleep(100).then(async () => (await readFacts(cluster)).acls)
  const addRetired = () =>
    cluster.admin.createAcls(
      (['ALTER', 'ALTER_CONFIGS'] as const).map((operation) => ({
        principal: 'User:ann',
        resourceType: 'CLUSTER',
        resourceName: 'kafka-cluster',
        operation
      }))
    )
  const roles = [{ role: 'mirror-target', source: ['east', 'west'], group: 'g' }, { role: 'backup' }]
  const declared = user('ann', { authorization: { roles } })
  const everything = { resourceType: 'CLUSTER', resourceName: 'kafka-cluster', operation: 'ALL' } as const
  await cluster.admin.createAcls([{ ...everything, principal: 'User:ANONYMOUS' }])
  await apply(declared)
  const expected = await readAcls()

  await addRetired()
  assert.doesNotMatch((await run('doctor --ignore roles-administer')).text, /acl revoke/)
  const advice = (await run('doctor')).text.replace(/\s+/g, ' ').match(/acl revoke .*?--keep [\w-]+/g) ?? []
  assert.equal(advice.length, 2)
  for (const line of advice) assert.equal((await run(line)).code, 0, line)
  assert.deepEqual(await readAcls(), expected)
  assert.doesNotMatch((await run('doctor')).text, /acl revoke/)

  await addRetired()
  await apply(declared)
  assert.deepEqual(await readAcls(), expected)
})

scenario('odradek acl revoke fails if the kept roles need all the ACLs', async ({ cluster }) => {
  await odradek(cluster, 'acl grant ann queue-worker --queue mail')
  await cluster.sleep(100)
  const { code, text } = await odradek(cluster, 'acl revoke ann queue-producer --queue mail --keep queue-worker')
  assert.equal(code, 1)
  assert.match(text, /Nothing was revoked/)
})

scenario('odradek acl revoke asks about a shared ACL, and its dry run changes nothing', async ({ cluster }) => {
  const acl = async (line: string) => {
    const run = await odradek(cluster, `acl ${line}`)
    await cluster.sleep(100)
    return { ...run, acls: (await readFacts(cluster)).acls }
  }
  await acl('grant bob consumer --topic a --group g')
  const { acls: withoutRole } = await acl('grant ann consumer --topic-prefix b --group g')
  const { acls: all } = await acl('grant ann consumer --topic a --group g')

  const asked = await acl('revoke ann consumer --topic a --group g')
  assert.deepEqual([asked.code, asked.acls], [1, all])
  assert.match(asked.text, /--keep 'consumer --topic-prefix b --group g'/)
  const tried = await acl('revoke ann consumer --topic a --group g --keep none --dry-run')
  assert.deepEqual([tried.code, tried.acls], [0, all])
  assert.match(tried.text, /would revoke.*GROUP LITERAL g.*would lose ACLs too.*--topic-prefix b/s)

  assert.deepEqual((await acl('revoke ann consumer --topic a --group g --keep consumer')).acls, withoutRole)
  const { acls } = await acl('revoke ann consumer --topic-prefix b --group g')
  assert.deepEqual(
    acls,
    all.filter((each) => each.includes('bob'))
  )
})

scenario('a quota of a user for its client ids is reported, since it overrides the declared one', async (scene) => {
  const entity = { user: 'ann', 'client-id': null }
  await scene.cluster.admin.alterClientQuotas([{ entity, ops: { producer_byte_rate: 999 } }])

  const file = user('ann', { quotas: { producerByteRate: 5 } })
  assert.match(await scene.apply(file), /keeps quotas for client ids/)
  assert.match(await scene.apply(file, '--check'), /No changes/)
})

scenario('a quota for * is reported, since it is not a default', async ({ apply }) => {
  assert.match(await apply(user('"*"', { quotas: { producerByteRate: 5 } })), /user \*: its quotas limit no other user/)
})

scenario('a name that would get its User: or CN= twice is refused', async ({ cluster, apply, refuse }) => {
  const rights = allowing('Read group g')
  const withCertificate = { authentication: { type: 'tls' }, ...rights }
  await refuse(user('"User:ann"', rights), /would be User:User:ann: leave User: out of the name/)
  await refuse(user('CN=bob', withCertificate), /would be User:CN=CN=bob: leave CN= out of the name/)

  await apply(user('ann', rights))
  assert.match(await apply(user('"User:ann" deleted', ''), '--allow-delete'), /refers to User:User:ann, not User:ann/)

  // Such a principal that exists can be exported and deleted.
  await cluster.admin.createAcls([parseAcl('ALLOW User:ann READ GROUP g')])
  await cluster.sleep(100)
  await apply((await odradek(cluster, 'export users')).text, '--check')
  await apply(user('"User:ann" deleted', ''), '--allow-delete')
  assert.deepEqual((await readFacts(cluster)).acls, ['ALLOW ann READ GROUP g'])
})

scenario('a run does not lock out its caller', async ({ apply, refuse }) => {
  // The first ACL of a resource closes it to everybody else.
  await refuse(
    user('ann', allowing('IdempotentWrite cluster')),
    /logged in as User:ANONYMOUS, and would lose its Alter/,
    '--allow-loss'
  )
  await refuse(ORDERS + user('ann', allowing('Read topic orders')), /would lose its Describe on the topic orders/)
  const deletion = topic('old deleted', '') + user('ann', allowing('Read topic old'))
  await refuse(deletion, /would lose its Describe on the topic old/, '--allow-delete')

  await apply(topic('old', '') + user('ANONYMOUS', allowing('All cluster', 'All topic old')))
  const reading = user('ANONYMOUS', allowing('All cluster', 'Describe topic old', 'DescribeConfigs topic old'))
  await refuse(topic('old deleted', '') + reading, /would lose its Delete on the topic old/, '--allow-delete')

  await apply(user('ANONYMOUS', allowing('All cluster')))
  await refuse(user('ANONYMOUS', allowing('DescribeConfigs cluster')), /would lose its Alter on the cluster/)
  const denial = { resource: { type: 'cluster' }, operations: ['Describe'], type: 'deny' }
  await refuse(user('"*"', { authorization: { acls: [denial] } }), /would lose its Describe on the cluster/)
  await refuse(user('ANONYMOUS deleted', ''), /does not delete that user/, '--allow-delete')
  await apply(user('ANONYMOUS', allowing('Alter cluster', 'DescribeConfigs cluster')))
})

const loggingInAs = (name: string) => ({
  'source.sasl.jaas.config': `org.apache.kafka.common.security.scram.ScramLoginModule required username="${name}" password="secret";`
})

scenario('a plan reports the connectors that a new password would stop', async ({ cluster, clients }) => {
  await Services.start(cluster.sim)
  const plan = (rate: number, login = {}, state = 'running') => {
    const ann = user('ann', { authentication: { type: 'scram-sha-512', password: `\${env:P}` } })
    const text = ann + connector('idle', { class: 'idle', state, config: { rate, ...loggingInAs('ann') } })
    const declarations = parseDeclarations([{ file: 'f', text }], { env: { P: 'new' } })
    return planApply({ ...clients, connectUrl: 'http://worker', ...login }, declarations)
  }
  assert.deepEqual((await executePlan(await plan(1), { signal })).failures, [])

  for (const state of ['running', 'paused']) {
    const { notes } = await plan(1, {}, state)
    assert.match(String(notes.at(-1)?.text), /restart it if the password of ann is a new one/)
  }
  const { problems } = await plan(2, { caller: 'User:ann', callerPassword: 'old' })
  assert.match(problems[0].text, /this run changes its own password, which the connector idle may use/)
  assert.deepEqual((await plan(2, { caller: 'User:ann', callerPassword: 'new' })).problems, [])
})

scenario('the deletion of a user that a connector logs in as needs consent', async ({ cluster, apply, refuse }) => {
  const { flags } = await Services.start(cluster.sim)
  const idle = connector('idle', { class: 'idle', config: loggingInAs('ann') })
  await apply(user('ann', allowing('Read group g')) + user('bob', allowing('Read group g')) + idle, flags)

  const withKeptLogin = connector('idle', { class: 'idle' })
  for (const file of [idle, withKeptLogin]) {
    await refuse(user('ann deleted', '') + file, /! the connector idle logs in as it/, `${flags} --allow-delete`)
  }
  await apply(user('bob deleted', '') + idle, `${flags} --allow-delete`)
})

scenario("a password changes before the connector that uses it, and goes before its user's denials", async (scene) => {
  const { cluster, clients } = scene
  await Services.start(cluster.sim)
  const run = async (text: string) => {
    const declarations = parseDeclarations([{ file: 'f', text }], { env: { P: 'secret' } })
    const plan = await planApply({ ...clients, connectUrl: 'http://worker' }, declarations)
    return (await executePlan(plan, { signal, allowsDeletion: true })).done.map((what) => what.split(' ', 3).join(' '))
  }
  const authentication = { type: 'scram-sha-512', password: `\${env:P}` }
  const acls = [{ resource: { type: 'group', name: 'g' }, operations: ['Read'], type: 'deny' }]
  const ann = user('ann', { authentication, authorization: { acls } })

  await run(ann + connector('idle', { class: 'idle' }))
  const rotation = ann + connector('idle', { class: 'idle', config: loggingInAs('ann') })
  assert.deepEqual(await run(rotation), ['set the password', 'change the connector'])
  const inState = (state: string) => ann + connector('idle', { class: 'idle', state, config: loggingInAs('ann') })
  await run(inState('stopped'))
  assert.deepEqual(await run(inState('running')), ['set the password', 'make the connector'])

  const ofOther = ann + connector('idle', { class: 'idle', config: loggingInAs('anna') })
  assert.deepEqual(await run(ofOther), ['change the connector', 'set the password'])
  assert.deepEqual(await run(user('ann deleted', '')), ['delete the password', 'remove "deny Read'])
})

scenario('apply removes an ALLOW before the DENY that limits it', async ({ clients, apply }) => {
  const acl = (type: string, name: string) => ({ resource: { type: 'group', name }, operations: ['Read'], type })
  await apply(user('ann', { authorization: { acls: [acl('allow', '*'), acl('deny', 'payroll')] } }))

  const declarations = parseDeclarations([{ file: 'f', text: user('ann deleted', '') }], { env: {} })
  const { done } = await executePlan(await planApply(clients, declarations), { signal, allowsDeletion: true })
  assert.match(done.join(), /allow.*deny/)
})
