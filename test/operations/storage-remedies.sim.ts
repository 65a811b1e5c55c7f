// The doctor's remedies for disks, folders, damaged records and tiered storage.
import assert from 'node:assert/strict'
import { examineCluster, giveUpRecords, scrubCluster } from '@odradek/operations/checkup'
import { examineDirectories } from '../../packages/programs/odradek/src/examine-directory.ts'
import { assertHealthy, examinedBy, follow } from '../../packages/services/operations/test/support/follow-remedy.ts'
import { type Site, scenario } from '../../packages/services/operations/test/support/site.ts'
import { TIERED_SETTINGS } from '../tiered/requests.ts'

const QUICK = {
  'log.retention.check.interval.ms': '1000',
  'log.initial.task.delay.ms': '0',
  'log.segment.delete.delay.ms': '100'
}
const segment = (offset: number) => `/data/orders-0/${String(offset).padStart(20, '0')}.log`
const scrub = ({ clients, cluster, pass }: Site) => scrubCluster(clients.admin, `${cluster.sim.nowMs}`, () => pass(500))
const giveUp = ({ clients, pass }: Site, ranges: string) =>
  giveUpRecords(clients.admin, ranges.split(','), () => pass(500))

/** Six records, each in a segment of its own. */
async function createOrders(site: Site, replicas: number[], more = {}): Promise<void> {
  const configs = { 'internal.segment.bytes': 11_000, ...more }
  await site.clients.admin.createTopics([{ name: 'orders', replicasAssignments: { 0: replicas }, configs }])
  await site.fill(60, 'orders')
}

async function assertOrders({ kafka }: Site, expected = [0, 1, 2, 3, 4, 5]): Promise<void> {
  await using consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
  consumer.assign([{ topic: 'orders', partition: 0 }])
  const offsets: number[] = []
  for (let polls = 0; polls < 30 && offsets.length < expected.length; polls++)
    for (const { offset } of await consumer.poll(500)) offsets.push(offset)
  assert.deepEqual(offsets, expected)
}

function writeFile(site: Site, path: string, bytes: Buffer | string): void {
  const { image } = site.storage(1)
  image.truncate(image.open(path, 'create'), 0)
  image.write(image.file(path), 0, Buffer.from(bytes))
}

scenario('the remedies for full disks', { brokers: 1, isCombined: true, settings: QUICK }, async (site) => {
  const { image, conditions } = site.storage(1)
  await createOrders(site, [1])
  for (const isFull of [false, true]) {
    await site.configure('orders', 'retention.ms', -1)
    await site.fill(1500, 'orders')
    const fillUp = () =>
      Object.assign(conditions, { capacityBytes: Math.round(image.usedBytes() / (isFull ? 0.97 : 0.91)) })
    const enlarge = () => Object.assign(conditions, { capacityBytes: 1e9 })
    for (const remedy of [enlarge, () => site.configure('orders', 'retention.ms', 1000)]) {
      fillUp()
      if (isFull)
        await follow(site, 'disks-full', /Free some space.*lower the retention.*orders: [\d.]+ MiB.*by itself/, remedy)
      else await follow(site, 'disks-nearly-full', /Free some space.*retention.ms/, remedy)
      await site.fill(10, 'orders')
    }
    await assertHealthy(site)
    enlarge()
  }
})

const TWO_DISKS = { brokers: 2, settings: { 'log.dirs': '/data,/more', 'cordoned.log.dirs': '/data' } }

scenario('the remedies for a disk that hangs or fails', TWO_DISKS, async (site) => {
  const storage = site.storage(1)
  await createOrders(site, [1, 2])
  storage.stall(25_000, '/more')
  await site.fill(10, 'orders')
  await follow(site, 'log-directories-hanging', /again by itself/, () => site.pass(20_000))
  const fail = async () => {
    await assertHealthy(site)
    storage.failNext({ operation: 'write', path: /^\/more\/orders/ })
    await site.fill(10, 'orders')
  }
  await fail()
  await follow(site, 'log-directories-offline', /repair/, () => site.restart(1))
  await fail()
  await follow(site, 'log-directories-offline', /replace.*kafka-storage format --ignore-formatted/, async () => {
    await site.stop(1)
    storage.image.removeTree('/more')
    await site.start(1, { formats: true })
  })
  await assertHealthy(site)
  await site.kill(2)
  await assertOrders(site, [0, 1, 2, 3, 4, 5, 6, 7, 8])
})

scenario('the remedies for partitions without a leader whose brokers run', TWO_DISKS, async (site) => {
  await createOrders(site, [1])
  await site.restart(1, { 'log.dirs': '/data' })
  await follow(site, 'partitions-without-leader', /broker (\d) cannot use its logs.*Mount/, (id) =>
    site.restart(Number(id), TWO_DISKS.settings)
  )
  await assertOrders(site)
  const { admin } = site.clients
  await admin.createTopics([{ name: 'behind', replicasAssignments: { 0: [2, 1] } }])
  await site.stop(1)
  await site.fill(10, 'behind')
  await site.kill(2)
  site.cluster.oracles.length = 0
  await site.start(1)
  await follow(
    site,
    'partitions-without-leader',
    /permanently lost.*kafka-leader-election --election-type unclean --topic (\S+) --partition (\d)/,
    async () => {
      await admin
        .electLeaders(
          'UNCLEAN',
          ['behind', 'events'].map((topic) => ({ topic, partition: 0 }))
        )
        .outcomes()
    }
  )
})

scenario(
  'the remedies for damaged records',
  { brokers: 2, settings: { 'replica.lag.time.max.ms': '90000' } },
  async (site) => {
    await createOrders(site, [1, 2])
    // Cached records would be a good copy.
    for (const id of [2, 1]) await site.restart(id)
    const damage = async (offset: number, ...ids: number[]) => {
      for (const id of ids) site.storage(id).flipBit(segment(offset), 100)
      await scrub(site)
    }
    const { network } = site.cluster.sim
    network.partition('broker1', 'broker2')
    await damage(1, 1)
    await follow(site, 'replicas-damaged', /what the repair waits for/, () => network.heal())
    await assertHealthy(site)
    await site.stop(2)
    await damage(2, 1)
    await follow(site, 'records-without-copy', /Start any stopped replica/, () => site.start(2))
    const saved = Buffer.from(site.storage(1).peek(segment(3)))
    await damage(3, 1, 2)
    await follow(site, 'records-without-copy', /stop the node and restore the segment/, async () => {
      await site.stop(1)
      site.storage(1).image.unlink(segment(3))
      writeFile(site, segment(3), saved)
      await site.start(1)
    })
    await damage(4, 1, 2)
    await follow(site, 'records-without-copy', /--give-up (\S+)/, (ranges) => giveUp(site, ranges))
    await assertHealthy(site)
    await assertOrders(site, [0, 1, 2, 3, 5])
  }
)

scenario('the remedies for the folders of a node', { brokers: 2 }, async (site) => {
  const [{ node, properties }] = site.cluster.brokers
  const { storage } = node
  const folders = examinedBy(site, async () => {
    const isStopped = !node.isAlive
    const { disk } = isStopped ? node.restart() : node.world
    const { findings } = await examineDirectories(disk, properties['log.dirs'].split(','), () => {})
    if (isStopped) node.kill()
    return findings
  })
  await createOrders(site, [1, 2])
  await site.clients.admin.createTopics([{ name: 'alone', replicasAssignments: { 0: [1] } }])
  await site.fill(10, 'alone')
  await site.kill(1)
  await follow(folders, 'directory-not-stopped-cleanly', /next start/, () => site.start(1))
  storage.flipBit(segment(2), 100)
  await follow(folders, 'segments-damaged', /odradek doctor --scrub/, () => scrub(site))
  storage.image.mkdir(`/data/old-0.${'a'.repeat(32)}-stray`)
  await follow(folders, 'partitions-stray', /delete them.*\n(.*)/, (path) => storage.image.removeTree(path))
  await site.clients.admin.deleteTopics(['alone'])
  const meta = String(storage.peek('/data/meta.properties'))
  const rewritten = (...names: string[]) => names.map((name) => meta.match(`${name}.*\n`)).join('')
  for (const write of [() => meta, rewritten]) {
    await site.stop(1)
    writeFile(site, '/data/meta.properties', 'version=?')
    await follow(
      folders,
      'directory-unreadable',
      /from a copy.*(version=1), (cluster.id).*(node.id)/,
      async (...names) => {
        writeFile(site, '/data/meta.properties', write(...names))
        await site.start(1)
      }
    )
    await assertHealthy(site)
  }
  await site.stop(1)
  storage.conditions.capacityBytes = storage.image.usedBytes() + 100
  await follow(folders, 'disks-nearly-full', /Free some space/, () =>
    Object.assign(storage.conditions, { capacityBytes: Infinity })
  )
  properties['log.dirs'] = '/data,/other,/more'
  for (const path of ['/other', '/more']) storage.image.mkdir(path)
  writeFile(site, '/other/meta.properties', meta.replace(/cluster.id=./, 'cluster.id=A'))
  await follow(folders, 'directories-mixed', /directories from (log.dirs)/, (name) =>
    Object.assign(properties, { [name]: '/data,/more' })
  )
  await follow(folders, 'directory-not-formatted', /kafka-storage format --ignore-formatted/, () =>
    site.start(1, { formats: true })
  )
  await assertHealthy(site)
  await assertOrders(site)
})

const TIERED = {
  brokers: 1,
  isCombined: true,
  settings: {
    ...TIERED_SETTINGS,
    'rlmm.config.remote.log.metadata.topic.replication.factor': '1',
    'rlmm.config.remote.log.metadata.topic.min.isr': '1'
  }
}

scenario('the remedies for the store of tiered storage', TIERED, async (site) => {
  const { conditions, marks } = site.store
  const setAway = (isAway: boolean) => Object.assign(conditions, { isAway })
  setAway(true)
  await site.restart(1)
  await follow(site, 'remote-store-unusable', /Repair the store/, () => setAway(false))
  setAway(true)
  await createOrders(site, [1], { 'remote.storage.enable': true })
  await follow(site, 'tiered-storage-held-up', /Repair the store.*automatically/, () => setAway(false))
  await site.stop(1)
  for (const name of marks.keys()) marks.set(name, 'of a later start')
  await site.start(1)
  await follow(site, 'remote-store-of-another-cluster', /remove the listed objects.*\n.*\/(.+)\*/, (prefix) => {
    for (const name of marks.keys()) if (name.startsWith(prefix)) marks.delete(name)
  })
  await assertHealthy(site)
})

scenario('copies that catch up after a failure are not held up', TIERED, async (site) => {
  const isHeldUp = async () =>
    (await examineCluster(site.clients)).findings.some(({ check }) => check === 'tiered-storage-held-up')
  await site.configureCluster('remote.log.manager.copy.max.bytes.per.second', 200)
  site.store.conditions.isAway = true
  await createOrders(site, [1], { 'remote.storage.enable': true })
  while (!(await isHeldUp())) await site.pass(3000)

  site.store.conditions.isAway = false
  while (site.store.segments.size === 0) await site.pass(1000)
  await site.pass(1000)
  assert.ok(site.store.segments.size < 5, 'some segments still wait')
  assert.equal(await isHeldUp(), false)
})

scenario('the remedies for records that tiered storage has lost', TIERED, async (site) => {
  const { segments } = site.store
  await createOrders(site, [1], { 'remote.storage.enable': true, 'local.retention.bytes': 1 })
  await site.pass(5000)
  const lose = async (offset: number) => {
    const stored = segments.entries().find(([, one]) => one.segment.startOffset === offset) ?? assert.fail()
    segments.delete(stored[0])
    await using consumer = site.kafka.consumer({})
    consumer.assign([{ topic: 'orders', partition: 0 }])
    consumer.seek({ topic: 'orders', partition: 0 }, offset)
    await consumer.poll(5000).catch(() => {})
    return stored
  }
  const stored = await lose(4)
  await follow(site, 'remote-records-unreadable', /Restore the objects/, () => segments.set(...stored))
  await lose(2)
  await follow(site, 'remote-records-unreadable', /--give-up (\S+)/, (ranges) => giveUp(site, ranges))
  await lose(0)
  await follow(site, 'remote-records-unreadable', /kafka-delete-records.*\n(\w+)-0:0-(\d)/, (topic, last) =>
    site.clients.admin.deleteRecords([{ topic, partition: 0, beforeOffset: Number(last) + 1 }])
  )
  await assertOrders(site, [1, 3, 4, 5])
  await assertHealthy(site)
})
