// Only a first start is formatted unasked. Everything else is refused with a remedy that works.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { loadBrokerConfig } from '@odradek/config'
import { formatStorage, isHalfFormatted, readClusterId } from '@odradek/metadata'
import { createMemoryDisk, createNodeWorld, nodeDisk } from '@odradek/world/node'
import { checkClusterData } from '../src/cluster-data.ts'
import { formatNewDirectories } from '../src/format.ts'

const SERVERS = 'controller.quorum.bootstrap.servers'

function nodeWith(settings: Record<string, string>) {
  const properties = {
    'process.roles': 'broker,controller',
    'node.id': '1',
    listeners: 'PLAINTEXT://one:9092,CONTROLLER://one:9093',
    'controller.listener.names': 'CONTROLLER',
    'log.dirs': '/a,/b',
    ...settings
  }
  const world = createNodeWorld({ disk: createMemoryDisk(), logLevel: 'OFF' })
  const { config } = loadBrokerConfig({ properties })
  const start = () => formatNewDirectories(world, config).then(() => readClusterId(world.disk, config))
  /** Runs the format command of the refusal. */
  const follow = async (): Promise<void> => {
    const message = await start().then(assert.fail, (error: Error) => error.message)
    const command = /kafka-storage format (.*?) -c FILE/.exec(message)?.[1] ?? assert.fail(message)
    await formatStorage(world, {
      config,
      clusterId: /--cluster-id=(\S+)/.exec(command)?.[1] ?? 'theirs',
      standalone: command.includes('--standalone'),
      ignoreFormatted: command.includes('--ignore-formatted'),
      noInitialControllers: command.includes('--no-initial-controllers')
    })
  }
  return { world, config, disk: world.disk, start, follow }
}

test('the first startup of a single node formats its directories', async () => {
  const single: Record<string, string>[] = [
    { [SERVERS]: 'one:9093' },
    { [SERVERS]: 'localhost:9093' },
    { 'controller.quorum.voters': '1@one:9093' }
  ]
  for (const settings of single) assert.equal((await nodeWith(settings).start()).length, 22)
})

test('a node whose settings name another one is refused, and joins after the format of the message', async () => {
  const ofClusters: Record<string, string>[] = [
    { [SERVERS]: 'one:9093,two:9093' },
    { [SERVERS]: 'two:9093' },
    { [SERVERS]: 'localhost:9095' },
    { [SERVERS]: 'one:9093', 'controller.quorum.auto.join.enable': 'true' },
    { [SERVERS]: 'one:9093', 'process.roles': 'broker', listeners: 'PLAINTEXT://one:9092' },
    { 'controller.quorum.voters': '1@one:9093,2@two:9093' }
  ]
  for (const settings of ofClusters) {
    const { disk, start, follow } = nodeWith(settings)
    await assert.rejects(start(), { code: 'STORAGE_NOT_FORMATTED', message: /node of a cluster.*mount it/ })
    assert.equal(await disk.exists('/a'), false)
    await follow()
    assert.equal(await start(), 'theirs')
    assert.equal(await disk.exists('/a/__cluster_metadata-0'), false, 'the node has founded no quorum')
  }
})

test('an empty directory alongside a used one is refused until it is mounted or formatted', async () => {
  const { disk, start, follow } = nodeWith({ [SERVERS]: 'one:9093' })
  const clusterId = await start()
  for (const path of ['/a', '/b']) await disk.mkdir(`${path}/orders-0`)
  for (const path of ['/a', '/b']) {
    await disk.rename(path, '/away')
    await assert.rejects(start(), { code: 'STORAGE_NOT_FORMATTED', message: /mount/ })
    assert.equal(await disk.exists(path), false)
    await disk.rename('/away', path)
    assert.equal(await start(), clusterId)
  }
  await disk.removeTree('/b')
  await follow()
  assert.equal(await start(), clusterId)
})

test('an interrupted first format is completed, and logs without meta.properties are not formatted', async () => {
  const { disk, start } = nodeWith({ [SERVERS]: 'one:9093' })
  const clusterId = await start()
  await disk.removeTree('/b')
  assert.equal(await start(), clusterId)
  for (const path of ['/a', '/b']) await disk.unlink(`${path}/meta.properties`)
  for (const name of ['lost+found', 'orders-0']) await disk.mkdir(`/b/${name}`)
  await assert.rejects(start(), { code: 'STORAGE_NOT_FORMATTED' })
})

test('the format refuses ids that startup would refuse', async () => {
  const { world, config } = nodeWith({ [SERVERS]: 'one:9093' })
  for (const clusterId of ['', ' ', 'a\nb', 'a\\b'])
    await assert.rejects(formatStorage(world, { config, clusterId, standalone: true }), { code: 'FORMAT_FAILED' })
  const initialControllers = '1@one:9093:AAAAAAAAAAAAAAAAAAAAAA'
  await assert.rejects(formatStorage(world, { config, clusterId: 'id', initialControllers }), {
    message: /is reserved/
  })
})

test('a local cluster keeps its id when a node is lost, and refuses an empty folder or a lost majority', async (context) => {
  const data = mkdtempSync(join(tmpdir(), 'odradek-cluster-data-'))
  context.after(() => rmSync(data, { recursive: true }))
  assert.equal(await checkClusterData(data, 3), undefined)
  const folder = (id: number): string => join(data, `node-${id}`)
  const restore = (id: number): void => {
    mkdirSync(join(folder(id), '__cluster_metadata-0'), { recursive: true })
    writeFileSync(join(folder(id), 'meta.properties'), 'cluster.id=ours\n')
    const currentVoters = [1, 2, 3].map((voterId) => ({ voterId }))
    writeFileSync(join(folder(id), '__cluster_metadata-0', 'quorum-state'), JSON.stringify({ currentVoters }))
  }
  for (const id of [1, 2, 3]) restore(id)
  for (const id of [1, 3]) {
    rmSync(folder(id), { recursive: true })
    mkdirSync(folder(id))
    await assert.rejects(checkClusterData(data, 3), { message: /mount it.*remove that folder/ })
    rmSync(folder(id), { recursive: true })
    assert.equal(await checkClusterData(data, 3), 'ours')
    restore(id)
  }
  for (const id of [1, 2]) rmSync(folder(id), { recursive: true })
  await assert.rejects(checkClusterData(data, 3), { message: /most of its controllers/ })
})

test('a data folder with only the entries of its file system or a file browser is new', async (context) => {
  const data = mkdtempSync(join(tmpdir(), 'odradek-volume-'))
  context.after(() => rmSync(data, { recursive: true }))
  for (const name of ['lost+found', 'System Volume Information']) mkdirSync(join(data, name))
  for (const name of ['.DS_Store', 'desktop.ini']) writeFileSync(join(data, name), '')
  assert.equal(await checkClusterData(data, 3), undefined)
  assert.equal(await isHalfFormatted(nodeDisk, data), true)
  writeFileSync(join(data, '.profile'), '')
  await assert.rejects(checkClusterData(data, 3), { code: 'DATA_DIR_FOREIGN' })
  assert.equal(await isHalfFormatted(nodeDisk, data), false)
})

test('an interrupted format keeps the cluster id of any directory that has one, whatever id the next startup brings', async () => {
  for (const lost of ['/a', '/b']) {
    const { world, config, disk, start } = nodeWith({ [SERVERS]: 'one:9093' })
    const clusterId = await start()
    await disk.removeTree(lost)
    await formatNewDirectories(world, config, 'another')
    assert.equal(await readClusterId(disk, config), clusterId)
  }
})
