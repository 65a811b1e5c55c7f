// --last-applied changes only what the files changed. Runs alone, because it replaces the hashing of passwords.
import assert from 'node:assert/strict'
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { PASSWORDS, readPasswords } from './model/passwords.ts'
import { Services } from './model/services.ts'
import { odradek, readFacts } from './operator.ts'
import { allowing, subject, topic, user } from './resources.ts'
import { ORDERS, scenario } from './scene.ts'

const { scryptSync } = crypto
crypto.scryptSync = (password, salt, length) => scryptSync(password, salt, length, { N: 2 })
syncBuiltinESMExports()

const FLAG = '--last-applied chart'
/** For ACLs and the quota, 0 is absent. */
const CHOICES = { password: 3, Read: 2, Write: 2, quota: 3, 'flush.ms': 3, 'file.delete.delay.ms': 3 }
const OPERATIONS = ['Read', 'Write']
type State = Record<string, number>

function render({ password, quota, Read, Write, ...config }: State): string {
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name: 's' }, stringData: { p: PASSWORDS[password] } }
  const spec = {
    authentication: { type: 'scram-sha-512', password: { valueFrom: { secretKeyRef: { name: 's', key: 'p' } } } },
    quotas: quota === 0 ? {} : { producerByteRate: quota },
    ...allowing(...OPERATIONS.filter((_, index) => [Read, Write][index]).map((operation) => `${operation} group g`))
  }
  return `${JSON.stringify(secret)}\n${topic('orders', { config })}${user('ann', spec)}`
}

scenario('each field has the value of its latest change, in the files or by hand', async ({ cluster, apply }) => {
  const { random } = cluster.sim.node('client').world
  const edit = (state: State): State =>
    Object.fromEntries(
      Object.entries(CHOICES).map(([field, count]) => [
        field,
        field in state && random.below(3) > 0 ? state[field] : random.below(count)
      ])
    )
  let [files, expected] = [edit({}), edit({})]
  const applied = { ...files }
  await apply(render(expected))

  for (let step = 0; step < 40; step++) {
    const runs = [[FLAG], [`${FLAG} --additive`], [FLAG, `${FLAG} --additive`], [`${FLAG} --dry-run`]][
      step && random.below(4)
    ]
    await Promise.all(runs.map((flags) => apply(render(files), flags)))
    for (const [field, value] of Object.entries(files)) {
      const isAddition = field === 'password' || (OPERATIONS.includes(field) && value === 1)
      const isApplied = runs[0] === FLAG || (runs[0].endsWith('additive') && isAddition)
      if (isApplied && applied[field] !== value) expected[field] = applied[field] = value
    }

    const { acls, quotas, topics } = await readFacts(cluster)
    const actual = Object.fromEntries([
      ['password', PASSWORDS.indexOf(String(readPasswords(cluster)['password ann 512']))],
      ['quota', quotas.ann?.producer_byte_rate ?? 0],
      ...OPERATIONS.map((name) => [name, Number(acls.includes(`ALLOW ann ${name.toUpperCase()} GROUP g`))]),
      ...Object.entries(topics.orders.configs).map(([name, value]) => [name, Number(value)])
    ])
    assert.deepEqual(actual, expected, `step ${step}: ${runs}`)

    files = edit(files)
    expected = edit(expected)
    await apply(render(expected))
  }
})

scenario(
  'a new cluster corrects an auto-created topic, and a refused change stays pending',
  async ({ cluster, apply, refuse }) => {
    await apply(topic('orders', 'partitions: 1'))
    await apply(ORDERS, `${FLAG} --new-cluster --additive`)
    assert.match(await apply(ORDERS, `${FLAG} --new-cluster`), /partitions: 1 -> 2.*Applied/s)
    await apply(topic('orders', 'partitions: 3'))
    assert.match(await apply(ORDERS, `${FLAG} --new-cluster`), /left unchanged/)
    assert.doesNotMatch((await odradek(cluster, 'export topics')).out, /last_applied/)

    const deletion = topic('orders deleted', '')
    await apply(deletion, `${FLAG} --additive --allow-delete`)
    await refuse(deletion, /needs --allow-delete/, FLAG)
    await apply(deletion, `${FLAG} --allow-delete`)
    assert.match(await apply(ORDERS, FLAG), /\+ topic orders/)
  }
)

scenario('a new schema keeps a compatibility level that was set by hand', async ({ cluster, apply }) => {
  const { flags } = await Services.start(cluster.sim)
  const declare = (type: string, compatibilityLevel: string) =>
    subject('s', { schemaType: 'AVRO', schema: `"${type}"`, compatibilityLevel })
  await apply(declare('int', 'FULL'), `${flags} ${FLAG}`)
  await apply(declare('int', 'NONE'), flags)
  await apply(declare('string', 'FULL'), `${flags} ${FLAG}`)
  await apply(declare('string', 'NONE'), `${flags} --check`)
})

scenario('the doctor names who can read the password hashes, until they are denied', async ({ cluster, apply }) => {
  const doctor = async (flags = ''): Promise<string> => {
    await cluster.sleep(100)
    return (await odradek(cluster, `doctor -o text ${flags}`.trim())).text
  }
  const read = { resourceType: 'TOPIC', operation: 'READ' } as const
  await cluster.admin.createAcls([
    { principal: 'User:ANONYMOUS', resourceType: 'TOPIC', resourceName: '*', operation: 'ALL' },
    { principal: 'User:ANONYMOUS', resourceType: 'CLUSTER', resourceName: 'kafka-cluster', operation: 'ALL' },
    { ...read, principal: 'User:audit', resourceName: '*' },
    { ...read, principal: 'User:tools', resourceName: '__', patternType: 'PREFIXED' },
    { ...read, principal: 'User:shop', resourceName: 'orders' }
  ])
  assert.doesNotMatch(await doctor(), /last_applied/)

  await apply(render({ password: 0, quota: 0, Read: 1, Write: 0 }), FLAG)
  assert.match(await doctor(), /notice: User:audit, User:tools can read __odradek_last_applied/)
  assert.doesNotMatch(await doctor('--ignore password-hashes-readable'), /last_applied/)

  const denial = { ...read, resourceName: '__odradek_last_applied', permission: 'DENY' } as const
  await cluster.admin.createAcls(['User:audit', 'User:tools'].map((principal) => ({ ...denial, principal })))
  assert.doesNotMatch(await doctor(), /last_applied/)
})
