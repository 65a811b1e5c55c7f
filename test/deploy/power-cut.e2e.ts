// Every way to start a server keeps its acknowledged records through a power cut. The containers run from the image's
// own root, and share a kernel and an ext4 in a file. After the cut, they get only the blocks that had reached that file.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { missingForHosts, TestNetwork } from '@odradek/testkit/hosts'
import { buildImage } from './container.ts'
import { Deployment } from './deployment.ts'
import { fromChart, fromCompose, type Service } from './manifests.ts'

const DATA = '/var/lib/kafka/data'
const PROPERTIES = '/etc/kafka/docker/server.properties'
const RECORD_COUNT = 100
const SERVER_START = `kafka-storage format -t 4L6g3nShT-eMCtK--X86sw -c ${PROPERTIES} --ignore-formatted && exec kafka-server-start ${PROPERTIES}`

interface Way {
  /** The nodes, with their volumes in `folder`. */
  readonly nodes: (folder: string) => Service[]
  /** The port for clients on the first node. Default 9092. */
  readonly port?: number
}

const single = (spec: Partial<Service>): Way => ({
  nodes: (folder) => [{ name: 'kafka', variables: {}, volumes: { [DATA]: join(folder, 'data') }, ...spec }]
})
const compose = (file: string): Way => ({
  nodes: (folder) => fromCompose(file, folder).filter(({ volumes }) => DATA in volumes),
  port: 19092
})

const WAYS: Readonly<Record<string, Way>> = {
  'odradek start': single({ command: ['odradek', 'start', '--data', `${DATA}/node`, '--log-level', 'INFO'] }),
  'kafka-server-start': single({ command: ['bash', '-c', SERVER_START], variables: { KAFKA_LOG_DIRS: DATA } }),
  "the image's entry point": single({}),
  'compose.yaml': compose('compose.yaml'),
  'compose-cluster.yaml': compose('compose-cluster.yaml'),
  'the chart': { nodes: (folder) => fromChart('replicas=3', folder) }
}

const shell = (script: string, path: string): unknown => execFileSync('sh', ['-ec', script, path], { stdio: 'pipe' })

/** Returns the lines that a consumer reads after the power cut. */
async function readAfterPowerCut(image: string, { nodes: createNodes, port = 9092 }: Way): Promise<string[]> {
  await using network = await TestNetwork.create()
  const outside = await network.addHost('clients')
  const disk = join(network.folder, 'disk')
  mkdirSync(disk)
  shell('mkfs.ext4 -q "$0.before" 4G; mount -o loop "$0.before" "$0"', disk)
  using _ = { [Symbol.dispose]: () => void spawnSync('umount', ['--lazy', disk]) }

  await using deployment = new Deployment(image, network, outside)
  const nodes = createNodes(disk)
  const run = (script: string) => deployment.container(nodes[0]).exec('bash', '-ec', script)
  const topic = `--bootstrap-server localhost:${port} --topic orders`
  await deployment.start(...nodes)
  // An engine makes its volumes durable.
  shell('sync -f "$0"', disk)

  await run(`kafka-topics ${topic} --create --partitions 1 --replication-factor ${nodes.length}`)
  await run(`seq ${RECORD_COUNT} | kafka-console-producer ${topic} --sync --timeout 0`)
  await Promise.all(nodes.map((node) => deployment.stop(node, 'SIGKILL')))
  shell('cp --sparse=always "$0.before" "$0.after"; umount --lazy "$0"; mount -o loop "$0.after" "$0"', disk)

  await deployment.start(...nodes)
  // A new record commits all those that have survived.
  await eventually(() => run(`echo end | kafka-console-producer ${topic} --sync --timeout 0`), 60_000)
  const read = await run(`odradek consume orders -b localhost:${port} --from-beginning --exit-at-end -o value`)
  return read.split('\n').filter((line) => /^\d+$/.test(line))
}

const missingTool = ['helm', 'docker-compose'].find((name) => spawnSync(name, ['version']).status !== 0)
const lacksLoopDevice = spawnSync('losetup', ['--find']).status !== 0
const skip = missingForHosts() || (missingTool && `no ${missingTool}`) || (lacksLoopDevice && 'no loop device')
const timeout = 180_000

describe('a power cut of the machine', { skip }, () => {
  let image: string
  before(() => {
    image = join(mkdtempSync(join(tmpdir(), 'odradek-image-')), 'root')
    buildImage(image)
  })
  after(() => rmSync(join(image, '..'), { recursive: true }))

  for (const [name, way] of Object.entries(WAYS)) {
    test(`loses no acknowledged record under ${name}`, { timeout }, async () => {
      const written = Array.from({ length: RECORD_COUNT }, (_, index) => `${index + 1}`)
      assert.deepEqual(await readAfterPowerCut(image, way), written)
    })
  }

  test('loses records with odradek.durability=page-cache', { timeout }, async () => {
    const read = await readAfterPowerCut(image, single({ variables: { KAFKA_ODRADEK_DURABILITY: 'page-cache' } }))
    assert.ok(read.length < RECORD_COUNT)
  })
})
