// The registry of a node whose clients have certificates and tokens, and no passwords.
import assert from 'node:assert/strict'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { createNodeWorld } from '@odradek/world/node'
import { freePort, startBroker, temporaryDir } from '../support/brokers.ts'
import { type Issued, issue } from '../support/secured.ts'

const dir = temporaryDir('registry-logins')
after(() => rmSync(dir, { recursive: true, force: true }))
const { network } = createNodeWorld({ logLevel: 'OFF' })
const ca = issue(dir, 'ca', { isAuthority: true })

function token(user: string, claims: object = {}): string {
  const parts = [{ alg: 'none' }, { user, sub: 'ann', scope: 'kafka', exp: Date.now() / 1000 + 3600, ...claims }]
  return parts.map((part) => `${Buffer.from(JSON.stringify(part)).toString('base64url')}.`).join('')
}

async function startNode(registryPort: number) {
  const module = 'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required'
  return await startBroker({
    kind: 'odradek',
    listeners: { TOKENS: { port: await freePort(), protocol: 'SASL_SSL' } },
    overrides: {
      'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:SSL,TOKENS:SASL_SSL',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': issue(dir, 'node', { by: ca, names: 'DNS:localhost' }).store,
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': ca.store,
      'ssl.client.auth': 'required',
      'ssl.principal.mapping.rules': 'RULE:^CN=(.*)$/$1/L',
      'sasl.enabled.mechanisms': 'OAUTHBEARER',
      'listener.name.tokens.oauthbearer.sasl.jaas.config': `${module} unsecuredValidatorPrincipalClaimName=user unsecuredValidatorRequiredScope=kafka;`,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:node;User:ann',
      'odradek.services.listener.names': 'PLAINTEXT,TOKENS',
      'odradek.audit.log': join(dir, 'audit.log'),
      'odradek.schema.registry.listener': `127.0.0.1:${registryPort}`
    }
  })
}

test("the registry takes the listeners' certificates and tokens, and writes the audit log", {
  timeout: 180_000
}, async () => {
  const port = await freePort()
  await using node = await startNode(port)
  await eventually(() => assert.match(node.output(), /Schema registry: https/), 60_000)
  const register = async (topic: string, own?: Issued, bearer?: string): Promise<number> => {
    const { status } = await network.request({
      url: `https://localhost:${port}/subjects/${topic}-value/versions`,
      method: 'POST',
      headers: { 'content-type': 'application/json', ...(bearer && { authorization: `Bearer ${bearer}` }) },
      body: JSON.stringify({ schema: '"int"' }),
      tls: { ca: [ca.cert], cert: own?.cert, key: own?.key },
      timeoutMs: 60_000,
      bodyBytesMax: 1e6
    })
    return status
  }
  const [ann, forged] = [issue(dir, 'Ann', { by: ca }), issue(dir, 'forged', { subject: '/CN=ann' })]
  assert.equal(await register('a', ann), 200)
  assert.equal(await register('b', issue(dir, 'bob', { by: ca })), 403)
  assert.equal(await register('c', forged, token('ann')), 200)
  assert.equal(await register('d', ann, token('bob')), 403)
  for (const own of [undefined, forged, forged, issue(dir, 'unmapped', { by: ca, subject: '/O=ann' })])
    assert.equal(await register('e', own), 401)
  for (const wrong of ['text', token('ann', { scope: 'other' }), token('ann', { exp: 1 })])
    assert.equal(await register('e', ann, wrong), 401)
  await eventually(() => {
    const lines = readFileSync(join(dir, 'audit.log'), 'utf8').match(/.*SCHEMA_REGISTRY.*/g) ?? []
    const events = lines.slice(0, 5).map((line) => JSON.parse(line))
    assert.deepEqual(
      events.map(({ principal, operation, resource, outcome }) => `${principal} ${operation} ${resource} ${outcome}`),
      [
        'User:ann WRITE TOPIC:a DONE',
        'User:bob WRITE TOPIC:b DENIED',
        'User:ann WRITE TOPIC:c DONE',
        'User:bob WRITE TOPIC:d DENIED',
        'User:ANONYMOUS AUTHENTICATE CLUSTER:kafka-cluster DENIED'
      ]
    )
  })
})
