import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadBrokerConfig } from '@odradek/config'
import { partial, type Some } from '@odradek/testkit/partial'
import type { Machine, Network, World } from '@odradek/world'
import { findDefaultHosts, warnOfUnreachableListeners } from '../src/node/advertised-hosts.ts'

const configure = (settings: Record<string, string>) =>
  loadBrokerConfig({
    properties: {
      'node.id': '1',
      'process.roles': 'broker,controller',
      'controller.listener.names': 'CONTROLLER',
      listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093',
      ...settings
    }
  }).config
const voters = (text: string) => ({ 'controller.quorum.voters': text })
const servers = (text: string) => ({ 'controller.quorum.bootstrap.servers': text })

test('a listener without a host gets a host that the other nodes can use', async () => {
  const unnamed: Machine = { name: 'box', canonicalName: undefined, addresses: ['172.17.0.1', '10.1.2.3'] }
  const named = { ...unnamed, canonicalName: 'box.example' }
  const cases: [Record<string, string>, Machine, broker: string, controller: string][] = [
    [voters('1@localhost:9093'), named, 'localhost', 'localhost'],
    [voters('1@a:9093,2@b:9093'), named, 'box.example', 'a'],
    [voters('1@a:9093,2@b:9093'), unnamed, 'a', 'a'],
    [servers('b:9093'), named, 'box.example', 'box.example'],
    [servers('b:9093'), unnamed, 'box', 'box'],
    [servers('box.other:9093,box.example:9093'), named, 'box.example', 'box.example'],
    [servers('box.east:9093,box.west:9093'), named, 'box.example', 'box.example'],
    [servers('b:9093,Box.nodes.svc:9093'), named, 'box.example', 'Box.nodes.svc'],
    [{ ...servers('b:9093,a:9093'), 'advertised.listeners': 'PLAINTEXT://a:9092' }, named, 'box.example', 'a'],
    [servers('10.1.2.9:9093,10.1.2.3:9093'), named, 'box.example', '10.1.2.3'],
    [servers('10.1.2.9:9093'), unnamed, '10.1.2.3', '10.1.2.3']
  ]
  for (const [settings, machine, broker, controller] of cases) {
    const found = await findDefaultHosts({ machine: async () => machine } as Network, configure(settings))
    assert.deepEqual(found, { broker, controller }, JSON.stringify(settings))
  }
})

test('startup reports each listener that other nodes cannot reach, and the setting to change', async () => {
  const known: Record<string, string[]> = { a: ['10.0.0.1'], debian: ['127.0.1.1'] }
  const warnings = async (settings: Record<string, string>) => {
    const lines: string[] = []
    const world = {
      network: { addresses: async (host: string) => known[host] ?? Promise.reject(new Error('ENOTFOUND')) },
      logger: { log: (_level: string, _name: string, line: string) => lines.push(line) }
    } satisfies Some<World>
    await warnOfUnreachableListeners(partial<World>(world), configure({ ...voters('1@a:9093,2@b:9093'), ...settings }))
    return lines.join('\n')
  }
  const local = { 'advertised.listeners': 'PLAINTEXT://localhost:9092' }
  assert.match(await warnings(local), /PLAINTEXT: it is advertised as localhost:9092. In advertised.listeners/)
  assert.match(await warnings({ 'advertised.listeners': 'PLAINTEXT://typo:9092' }), /typo has no address/)
  assert.match(
    await warnings({ listeners: 'PLAINTEXT://a:9092,CONTROLLER://debian:9093' }),
    /^[^\n]*CONTROLLER: it accepts connections only at 127.0.1.1. In listeners, write CONTROLLER:\/\/:9093$/
  )
  const forTheHost = {
    listeners: 'PLAINTEXT://:9092,HOST://:9094,CONTROLLER://:9093',
    'advertised.listeners': 'PLAINTEXT://a:9092,HOST://localhost:9094',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT'
  }
  for (const fine of [{}, forTheHost, { ...local, ...voters('1@a:9093') }]) assert.equal(await warnings(fine), '')
})
