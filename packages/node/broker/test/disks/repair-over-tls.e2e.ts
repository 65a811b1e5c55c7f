import assert from 'node:assert/strict'
import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { loadBrokerConfig } from '@odradek/config'
import { formatStorage } from '@odradek/metadata'
import { CreateTopicsRequest } from '@odradek/protocol'
import { type MadeCertificate, makeCertificate } from '@odradek/security'
import { eventually } from '@odradek/testkit'
import { freePort } from '@odradek/testkit/ports'
import { createMemoryDisk, createNodeWorld } from '@odradek/world/node'
import { BrokerServer } from '../../src/node/broker-server.ts'
import { batchOf, CLUSTER_ID } from '../support/test-broker.ts'

function make(commonName: string, signed?: { issuer: MadeCertificate; hosts: string[] }): MadeCertificate {
  const keyPair = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const times = { notBeforeMs: Date.now() - 86_400_000, notAfterMs: Date.now() + 86_400_000 }
  return makeCertificate({ commonName, keyPair, serial: randomBytes(16), ...times, ...signed })
}

test('replicas heal each other over mutual TLS, with an authorizer', { timeout: 120_000 }, async (t) => {
  const issuer = make('authority')
  const { certificate, key } = make('broker', { issuer, hosts: ['127.0.0.1'] })
  const controller = `127.0.0.1:${await freePort()}`
  const servers: BrokerServer[] = []
  t.after(async () => {
    for (const server of servers.toReversed()) await server.shutdown()
  })
  for (const id of [1, 2]) {
    const properties = {
      'node.id': String(id),
      'log.dirs': '/data',
      'process.roles': id === 1 ? 'broker,controller' : 'broker',
      listeners: `SSL://127.0.0.1:0${id === 1 ? `,CONTROLLER://${controller}` : ''}`,
      'listener.security.protocol.map': 'SSL:SSL,CONTROLLER:SSL',
      'inter.broker.listener.name': 'SSL',
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.voters': `1@${controller}`,
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.key': key,
      'ssl.keystore.certificate.chain': certificate,
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.certificates': issuer.certificate,
      'ssl.client.auth': 'required',
      'ssl.principal.mapping.rules': 'RULE:^CN=([^,]+).*$/$1/',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:broker'
    }
    const { config } = loadBrokerConfig({ properties })
    const world = createNodeWorld({ disk: createMemoryDisk(), logLevel: 'OFF' })
    await formatStorage(world, { config, clusterId: CLUSTER_ID })
    servers.push(await BrokerServer.start({ world, config }))
  }
  const topics = [{ name: 'orders', numPartitions: 1, replicationFactor: 2 }]
  await servers[0].callController('createTopics', CreateTopicsRequest.create({ topics }))
  const replicas = () => servers.map((server) => server.replicas.get('orders', 0) ?? assert.fail())
  await eventually(async () => assert.ok(replicas().some(({ isLeader }) => isLeader)))
  const leader = replicas().find(({ isLeader }) => isLeader)
  for (const value of 'abc') leader?.append(batchOf(value.repeat(1000)), { origin: 'client', now: Date.now() })
  await eventually(async () => assert.ok(replicas().every(({ highWatermark }) => highWatermark === 3)))
  const read = () =>
    Promise.all(replicas().map(({ log }) => log.node.world.disk.readFile(log.state.segments[0].file.path)))
  const intact = await read()
  for (const [index, { log }] of replicas().entries())
    await log.state.segments[0].file.write(500 + 1000 * index, [Buffer.of(0)])
  assert.notDeepEqual(await read(), intact)
  await Promise.all(servers.map((server) => server.scrubber?.scrub()))
  await eventually(async () => assert.deepEqual(await read(), intact))
})
