// Amazon MSK with IAM. AWS's library for Java is the judge of the signatures; a front on loopback stands for the
// brokers, and a mock for STS.
import './aws-providers.ts'
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { AwsCredentialsSource } from '@odradek/aws'
import { Kafka } from '@odradek/client'
import { createNodeWorld } from '@odradek/world/node'
import { iamMechanism, iamOAuthMechanism } from '../../../packages/libraries/client/src/aws/msk.ts'
import { freePort, temporaryDir } from '../../support/brokers.ts'
import { compiledJava, lightJava, mskClassPath, repositoryRoot, toolchain } from '../../support/toolchains.ts'
import { eventually } from '../eventually.ts'
import { startBehindFront } from '../other-brokers/front.ts'

const run = promisify(execFile)
const world = createNodeWorld({ logLevel: 'OFF' })
const folder = temporaryDir('msk')
const file = (name: string, content: string): string => {
  writeFileSync(join(folder, name), content)
  return join(folder, name)
}
const assumed: URLSearchParams[] = []
let roleLifeMs = 3_600_000
const sts = createServer(async (request, response) => {
  const form = new URLSearchParams(await text(request))
  form.set('signer', /Credential=(\w+)/.exec(request.headers.authorization ?? '')?.[1] ?? '')
  assumed.push(form)
  const keys = `<AccessKeyId>ROLE${assumed.length}</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>`
  const expiration = `<Expiration>${new Date(Date.now() + roleLifeMs).toISOString()}</Expiration>`
  response.end(
    `<AssumeRoleResponse><AssumeRoleResult><Credentials>${keys}${expiration}</Credentials></AssumeRoleResult></AssumeRoleResponse>`
  )
})

before(async () => {
  await once(sts.listen(0, '127.0.0.1'), 'listening')
  Object.assign(process.env, {
    AWS_ACCESS_KEY_ID: 'ENVIRONMENT',
    AWS_SECRET_ACCESS_KEY: 'a/secret+key',
    AWS_SESSION_TOKEN: "a/session+token=*'~",
    AWS_REGION: 'eu-west-1',
    AWS_SHARED_CREDENTIALS_FILE: file(
      'credentials',
      '[orders]\naws_access_key_id=PROFILE\naws_secret_access_key=other\n'
    ),
    AWS_ENDPOINT_URL: `http://127.0.0.1:${(sts.address() as AddressInfo).port}`
  })
})
after(() => {
  sts.close()
  sts.closeAllConnections()
  rmSync(folder, { recursive: true })
})

/** The fields of a payload or of a token's URL, without the name of the library. */
function fields(login: string): Record<string, string> {
  const url = URL.parse(login)
  const all =
    url === null ? JSON.parse(login) : { url: url.origin + url.pathname, ...Object.fromEntries(url.searchParams) }
  assert.ok(all['user-agent'] ?? all['User-Agent'])
  return { ...all, 'user-agent': '', 'User-Agent': '' }
}

const loginIn = (message: Buffer): string => {
  const token = /auth=Bearer ([\w-]+)/.exec(message.toString())?.[1]
  return String(token === undefined ? message : Buffer.from(token, 'base64url'))
}

test("logins have the fields and signatures of AWS's library", async (t) => {
  const classPath = toolchain(t, 'Java with Maven', () => compiledJava('MskLogin', mskClassPath()))
  if (classPath === undefined) return
  const hosts = [
    'b-1.orders.abc123.c2.kafka.us-east-2.amazonaws.com',
    'boot-x.c1.kafka-serverless.us-gov-west-1.amazonaws.com',
    'b-2.a.b.c3.kafka.cn-northwest-1.amazonaws.com.cn',
    'kafka.internal',
    'token'
  ]
  const cases = hosts.flatMap((host) => [
    [host, '-'],
    [host, 'orders']
  ])
  const { stdout } = await run('java', [...lightJava, '-cp', classPath, 'MskLogin', ...cases.flat()])
  const logins = stdout.trim().split('\n').map(fields)
  assert.equal(logins.length, cases.length)
  for (const [at, [host, profile]] of cases.entries()) {
    const expected = logins[at]
    const time = (expected['x-amz-date'] ?? expected['X-Amz-Date']).replace(/(....)(..)(..T..)(..)/, '$1-$2-$3:$4:')
    const then = { ...world, clock: { ...world.clock, now: () => Date.parse(time) } }
    const mechanism = (host === 'token' ? iamOAuthMechanism : iamMechanism)(
      then,
      profile === '-' ? {} : { awsProfileName: profile }
    )
    const message = (await mechanism.begin(host)).step(undefined) as Buffer
    assert.deepEqual(fields(loginIn(message)), expected, `${host} ${profile}`)
  }
})

test('the credentials of a role are kept, and renewed before they expire', async () => {
  const role = { arn: 'arn:aws:iam::1:role/a', sessionName: 'a', stsRegion: 'eu-west-1' }
  for (const [lifeMs, requests] of [
    [3_600_000, 1],
    [60_000, 2]
  ]) {
    roleLifeMs = lifeMs
    const source = new AwsCredentialsSource(world, { role })
    const keys = [await source.get(), await source.get()].map(({ accessKeyId }) => accessKeyId)
    assert.equal(new Set(keys).size, requests)
  }
  roleLifeMs = 3_600_000
})

describe('brokers that require IAM', { timeout: 120_000 }, () => {
  const iam = 'software.amazon.msk.auth.iam'
  const settings = {
    AWS_MSK_IAM: (options = '') => ({
      'security.protocol': 'SASL_PLAINTEXT' as const,
      'sasl.mechanism': 'AWS_MSK_IAM',
      'sasl.jaas.config': `${iam}.IAMLoginModule required ${options};`,
      'sasl.client.callback.handler.class': `${iam}.IAMClientCallbackHandler`
    }),
    OAUTHBEARER: (options = '') => ({
      'security.protocol': 'SASL_PLAINTEXT' as const,
      'sasl.mechanism': 'OAUTHBEARER',
      'sasl.jaas.config': `org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required ${options};`,
      'sasl.login.callback.handler.class': `${iam}.IAMOAuthBearerLoginCallbackHandler`,
      'sasl.client.callback.handler.class': `${iam}.IAMOAuthBearerLoginCallbackHandler`
    })
  }
  const properties = (all: object, prefix = ''): string =>
    Object.entries(all)
      .map(([name, value]) => `${prefix}${name}=${value}\n`)
      .join('')
  const command = (name: string): string => join(repositoryRoot, `packages/programs/cli/bin/${name}.mjs`)
  let front: Awaited<ReturnType<typeof startBehindFront>>
  let lastKey = ''

  before(async () => {
    front = await startBehindFront({
      authenticate: (mechanism, message) => {
        const login = fields(loginIn(message))
        lastKey = (login['x-amz-credential'] ?? login['X-Amz-Credential']).split('/')[0]
        return Buffer.from(mechanism === 'AWS_MSK_IAM' ? '{"version":"2020_10_22","request-id":"1"}' : '')
      }
    })
  })
  after(() => front?.[Symbol.asyncDispose]())

  for (const [mechanism, withOptions] of Object.entries(settings)) {
    const keyFor = async (options: string): Promise<string> => {
      await using kafka = new Kafka({ brokers: front.address, world, ...withOptions(options) })
      await kafka.producer().send('orders', { value: 'a' })
      return lastKey
    }

    test(`${mechanism}: a client logs in with the environment, a profile or a role`, async () => {
      assert.equal(await keyFor(''), 'ENVIRONMENT')
      assert.equal(await keyFor('awsProfileName="orders"'), 'PROFILE')
      assert.match(await keyFor('awsRoleArn="arn:aws:iam::1:role/b" awsRoleExternalId=x'), /^ROLE/)
      const { RoleArn, RoleSessionName, ExternalId, signer } = Object.fromEntries(assumed.at(-1) ?? [])
      assert.deepEqual(
        [RoleArn, RoleSessionName, ExternalId, signer],
        ['arn:aws:iam::1:role/b', 'aws-msk-iam-auth', 'x', 'ENVIRONMENT']
      )
    })

    test(`${mechanism}: a missing profile and a misspelt option are reported`, async () => {
      const strict = 'awsProfileName=none awsAddDefaultProviders=false awsMaxRetries=0'
      await assert.rejects(keyFor(strict), { code: 'SASL_LOGIN_FAILED', message: /the profile none/ })
      await assert.rejects(keyFor('awsProfile=orders'), { code: 'INVALID_CONFIG', message: /awsProfileName/ })
    })

    test(`${mechanism}: a command logs in with client.properties`, async () => {
      const config = file('client.properties', properties(withOptions()))
      const args = ['--bootstrap-server', front.address, '--command-config', config, '--list']
      assert.match((await run(process.execPath, [command('kafka-topics'), ...args])).stdout, /orders/)
    })
  }

  test('a worker of Connect and MirrorMaker log in', async (t) => {
    const login = settings.AWS_MSK_IAM()
    const stores = ['config', 'offset', 'status']
    const replicas = Object.fromEntries(stores.map((name) => [`${name}.storage.replication.factor`, 1]))
    const port = await freePort()
    const worker = properties({
      ...login,
      ...replicas,
      ...Object.fromEntries(stores.map((name) => [`${name}.storage.topic`, `connect-${name}`])),
      'bootstrap.servers': front.address,
      'group.id': 'workers',
      'key.converter': 'org.apache.kafka.connect.storage.StringConverter',
      'value.converter': 'org.apache.kafka.connect.storage.StringConverter',
      listeners: `http://127.0.0.1:${port}`
    })
    const internal = ['', 'checkpoints.topic.', 'heartbeats.topic.', 'offset-syncs.topic.']
    const mirror = properties({
      ...login,
      ...replicas,
      ...Object.fromEntries(internal.map((prefix) => [`${prefix}replication.factor`, 1])),
      clusters: 'a, b',
      'a.bootstrap.servers': front.address,
      'b.bootstrap.servers': front.address,
      'a->b.enabled': true,
      'a->b.topics': 'orders'
    })
    for (const [name, config] of [
      ['connect-distributed', worker],
      ['connect-mirror-maker', mirror]
    ]) {
      const child = spawn(process.execPath, [command(name), file(name, config)], {
        stdio: ['ignore', 'ignore', 'inherit']
      })
      t.after(() => child.kill('SIGKILL'))
    }
    await using kafka = new Kafka({ brokers: front.address, world, ...login })
    const admin = kafka.admin()
    await eventually(async () => {
      assert.equal((await admin.describeClassicGroups(['workers'])).get('workers')?.groupState, 'Stable')
      const copy = { topic: 'a.orders', partition: 0, spec: 'latest' } as const
      assert.ok(Number((await admin.listOffsets([copy])).get('a.orders-0')?.offset) > 0)
    }, 60_000)
  })
})
