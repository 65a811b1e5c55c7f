// The S3 sink with a role, through AWS's own providers. One small server stands for STS and the store.
import '../../../../../test/client/security/aws-providers.ts'
import assert from 'node:assert/strict'
import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { test } from 'node:test'
import { AwsCredentialsSource } from '@odradek/aws'
import { type SinkConnector, writeTo } from '@odradek/connect'
import { makeCertificate } from '@odradek/security'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import { createNodeWorld } from '@odradek/world/node'
import { trustStoreWith } from '../../../../../test/client/security/trust-store.ts'

const ROLE = 'arn:aws:iam::123456789012:role/archive'
const ASSUMED = `<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>assumed</AccessKeyId>
<SecretAccessKey>s</SecretAccessKey><SessionToken>token</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration>
</Credentials></AssumeRoleResult></AssumeRoleResponse>`

test("uploads are signed for the role in Confluent's and in Aiven's settings", async () => {
  const seen: string[] = []
  await using server = createServer(async (request, response) => {
    const { method, headers } = request
    const form = new URLSearchParams(Buffer.concat(await request.toArray()).toString())
    const keyId = /Credential=(\w+)/.exec(headers.authorization ?? '')?.[1]
    if (method === 'POST') seen.push(`${keyId} assumes ${form.get('RoleArn')} as ${form.get('ExternalId')}`)
    if (method === 'PUT') seen.push(`${keyId} uploads with ${headers['x-amz-security-token']}`)
    response.writeHead(method === 'HEAD' ? 404 : 200).end(method === 'POST' ? ASSUMED : '')
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  Object.assign(process.env, { AWS_ENDPOINT_URL_STS: url, AWS_ACCESS_KEY_ID: 'worker', AWS_SECRET_ACCESS_KEY: 's' })
  const settingsByClass = {
    S3SinkConnector: {
      'store.url': url,
      's3.bucket.name': 'b',
      'flush.size': '1',
      's3.credentials.provider.class': 'io.confluent.connect.s3.auth.AwsAssumeRoleCredentialsProvider',
      's3.credentials.provider.sts.role.arn': ROLE,
      's3.credentials.provider.sts.role.external.id': 'shop'
    },
    AivenKafkaConnectS3SinkConnector: {
      'aws.s3.endpoint': url,
      'aws.s3.bucket.name': 'b',
      'aws.sts.role.arn': ROLE,
      'aws.sts.role.external.id': 'shop'
    }
  }
  for (const [name, settings] of Object.entries(settingsByClass)) {
    const sink = ownConnectors(createNodeWorld(), '1').find(({ aliases }) => aliases?.includes(name)) as SinkConnector
    await writeTo(sink, settings, [{ value: 'v' }])
    assert.deepEqual(seen.splice(0), [`worker assumes ${ROLE} as shop`, 'assumed uploads with token'], name)
  }
})

test('the search for credentials trusts the store of KAFKA_OPTS', async (t) => {
  const folder = mkdtempSync(`${tmpdir()}/odradek-trust-`)
  t.after(() => rmSync(folder, { recursive: true }))
  const { certificate: cert, key } = makeCertificate({
    commonName: 'sts',
    hosts: ['127.0.0.1'],
    keyPair: generateKeyPairSync('ec', { namedCurve: 'P-256' }),
    serial: randomBytes(16),
    notBeforeMs: Date.now() - 60_000,
    notAfterMs: Date.now() + 3_600_000
  })
  await using server = createTlsServer({ cert, key }, (_, response) => response.end(ASSUMED))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  process.env.AWS_ENDPOINT_URL_STS = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
  process.env.KAFKA_OPTS = `-Djavax.net.ssl.trustStore=${folder}/trust.jks`
  const keys = { accessKeyId: 'worker', secretAccessKey: 's' }
  const source = new AwsCredentialsSource(createNodeWorld(), { keys, role: { arn: ROLE, sessionName: 'test' } })
  await assert.rejects(source.get(), /certificate/)
  writeFileSync(`${folder}/trust.jks`, trustStoreWith(cert))
  assert.equal((await source.get()).accessKeyId, 'assumed')
})
