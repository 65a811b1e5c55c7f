import assert from 'node:assert/strict'
import { test } from 'node:test'
import { failEachDiskCall, watchOpenFiles } from '@odradek/testkit'
import { type FormatOptions, formatStorage } from '../src/format.ts'
import { CLUSTER_ID, directoryIdOf, openNode, testConfig, testWorld } from './support.ts'

const config = testConfig({ 'controller.quorum.voters': '', 'controller.quorum.bootstrap.servers': 'localhost:9093' })
const usual = { config, clusterId: CLUSTER_ID, standalone: true, ignoreFormatted: true }

test('wrong voters, features and users are refused before anything is written', async () => {
  const voter = (text: string) => ({ standalone: false, initialControllers: `${text}:${directoryIdOf(1)}` })
  const user = (text: string) => ({ scram: [`SCRAM-SHA-256=[name=a,password=b,${text}`] })
  const rows: [Partial<FormatOptions>, RegExp][] = [
    [voter('x@a:1'), /parse node id/],
    [voter('-1@a:1'), /negative node id/],
    [voter('1@a'), /No host:port:directory/],
    [voter('1@a:x'), /parse port/],
    [voter('1@a:65536'), /Invalid port/],
    [{ featureLevels: new Map([['metadata.version', 999]]) }, /No MetadataVersion/],
    [{ featureLevels: new Map([['kraft.version', 0]]) }, /Cannot set kraft.version to 0/],
    [user('salt=YQ=='), /to end with/],
    [user('salt]'), /No equals sign/],
    [user('salt=?]'), /not base64/],
    [user('iterations=x]'), /whole number/],
    [user('iterations=16385]'), /must be <=/]
  ]
  for (const [options, message] of rows) {
    const world = testWorld()
    await assert.rejects(formatStorage(world, { ...usual, ...options }), message)
    assert.equal(await world.disk.exists('/data'), false)
  }
})

test('the directory of another node is not taken for a formatted one', async () => {
  const world = testWorld()
  await formatStorage(world, usual)
  const other = testConfig({ 'node.id': '2', 'controller.quorum.voters': '2@localhost:9093' })
  await assert.rejects(formatStorage(world, { ...usual, standalone: false, config: other }), /Stored node id 1/)
})

test('a format reports a disk call that fails, and its repetition makes a whole directory', () =>
  failEachDiskCall({ only: /^(write|sync|rename)/ }, async (sim, calls) => {
    const node = sim.node('a')
    const openFiles = watchOpenFiles(node.world.disk, /./)
    const scram = ['SCRAM-SHA-256=[name=a,saltedpassword=YQ==,salt=YQ==]']
    const format = () => sim.complete(formatStorage(node.world, { ...usual, scram }))
    const hasFailed = await calls.during(node, format).then(
      () => false,
      () => true
    )
    assert.deepEqual([hasFailed, openFiles()], [calls.failed !== undefined, []])
    await format()
    assert.equal((await sim.complete(openNode(node.world, config))).node.image.scramCredentials.size, 1)
  }))
