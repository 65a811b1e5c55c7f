// Three nodes with default timeouts, each in its own network namespace.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Admin } from 'odradek'
import type { TestNetwork } from '../../packages/foundation/testkit/src/hosts/test-network.ts'
import { kafkaClassPath, quickJava, repositoryRoot } from '../../test/support/toolchains.ts'

export const javaCommand = (): string[] => ['java', '-Xmx512m', ...quickJava(), '-cp', kafkaClassPath()]

export async function startNodes(network: TestNetwork, broker: string) {
  const [storage, server] =
    broker === 'apache'
      ? ['kafka.tools.StorageTool', 'kafka.Kafka'].map((name) => [...javaCommand(), name])
      : ['kafka-storage', 'kafka-server-start'].map((name) => [join(repositoryRoot, 'node_modules/.bin', name)])
  network.join('client')
  const hosts = await Promise.all([1, 2, 3].map((id) => network.addHost(`node${id}`)))

  const starts = hosts.map(async (host, index) => {
    const file = join(host.folder, 'server.properties')
    const settings = [
      // The hosts stand for separate machines, but share a kernel.
      'odradek.durability=page-cache',
      `node.id=${index + 1}`,
      'process.roles=broker,controller',
      `listeners=PLAINTEXT://${host.address}:9092,CONTROLLER://${host.address}:9093`,
      'controller.listener.names=CONTROLLER',
      `controller.quorum.voters=${hosts.map(({ address }, index) => `${index + 1}@${address}:9093`)}`,
      `log.dirs=${join(host.folder, 'data')}`,
      'num.partitions=3',
      'default.replication.factor=3',
      'min.insync.replicas=2',
      'offsets.topic.num.partitions=1',
      'transaction.state.log.num.partitions=1',
      'share.coordinator.state.topic.num.partitions=1'
    ]
    writeFileSync(file, settings.join('\n'))
    await host.start(...storage, 'format', '-t', 'Z29sZGVuLWNsdXN0ZXItMQ', '-c', file).result()
    return host.start(...server, file)
  })
  return { hosts, nodes: await Promise.all(starts), brokers: hosts.map(({ address }) => `${address}:9092`).join() }
}

/** Returns false if the condition is still false after the timeout. */
export async function within(timeoutMs: number, condition: () => boolean | Promise<boolean>): Promise<boolean> {
  for (const endMs = performance.now() + timeoutMs; performance.now() < endMs; await sleep(100)) {
    if (await condition()) return true
  }
  return false
}

export async function waitForBrokers(admin: Admin): Promise<void> {
  const isComplete = async () => (await admin.describeCluster().catch(() => undefined))?.nodes.length === 3
  assert.ok(await within(90_000, isComplete), 'the brokers did not start')
}
