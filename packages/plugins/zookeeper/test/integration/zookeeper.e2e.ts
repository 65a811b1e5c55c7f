// The ZooKeeper service under clients that others wrote. Scripts get the same responses from Apache ZooKeeper 3.8, and
// Apache Kafka 3.9 runs on it.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { eventually } from '../../../../../test/client/eventually.ts'
import { runProcess, type ToolResult } from '../../../../../test/support/java-tools.ts'
import {
  compiledJava,
  pythonWithClients,
  repositoryRoot,
  toolchain,
  zooKeeperClassPath
} from '../../../../../test/support/toolchains.ts'
import {
  isServing,
  kafka39,
  modeOf,
  oldBroker,
  type ServiceKind,
  startEnsemble,
  startOldBroker,
  startZooKeeper,
  valuesUntil,
  znodeAt
} from '../../../../../test/support/zookeeper.ts'

const SHELL = 'org.apache.zookeeper.ZooKeeperMainWithTlsSupportForKafka'
const command = (name: string): string => join(repositoryRoot, 'node_modules/.bin', name)

/**
 * The result of `run` with a new service of each kind. Both runs end before a failure is reported, so that no service
 * is left behind.
 */
async function withBoth<T>(run: (address: string, kind: ServiceKind) => Promise<T>): Promise<{ ours: T; apache: T }> {
  const runs = (['odradek', 'apache'] as const).map(async (kind) => {
    await using service = await startZooKeeper(kind)
    return await run(`127.0.0.1:${service.port}`, kind)
  })
  await Promise.allSettled(runs)
  const [ours, apache] = await Promise.all(runs)
  return { ours, apache }
}

function successful({ exitCode, stdout, stderr }: ToolResult): string {
  assert.equal(exitCode, 0, stderr)
  return stdout
}

test('kazoo gets the responses of Apache ZooKeeper', async (t) => {
  if (toolchain(t, 'Java with Maven', zooKeeperClassPath) === undefined) return
  const python = toolchain(t, 'Python', () => pythonWithClients('requirements-zookeeper.txt'))
  if (python === undefined) return
  const script = join(repositoryRoot, 'test/support/python/zookeeper_script.py')
  const { ours, apache } = await withBoth(async (address) => successful(await runProcess(python, [script, address])))
  assert.ok(apache.split('\n').length > 60)
  assert.match(apache, /another session: True\nsame session: True\n$/)
  assert.equal(ours, apache)
})

test("Apache's Java client gets the responses of Apache ZooKeeper", async (t) => {
  const classPath = toolchain(t, 'Java with Maven', () => compiledJava('ZooKeeperScript', zooKeeperClassPath()))
  if (classPath === undefined) return
  const classes = classPath.split(':').slice(1)
  const { ours, apache } = await withBoth(async (address) =>
    successful(await runProcess('java', [...kafka39('none', classes), 'ZooKeeperScript', address]))
  )
  assert.ok(apache.split('\n').length > 25)
  assert.equal(ours, apache)
})

const shellInput = `ls /
create /shell one
create /shell one
create -s /shell/s- x
create -e /shell/e
create /shell/q "two words"
get /shell
get -s /shell/q
set /shell three
set -v 9 /shell four
set -s /shell five
ls -s /shell
create /shell/q/deep
create /shell/q/deep/er
ls -R /shell
deleteall /shell/q/deep
stat /shell
stat /nothing
getAcl /shell
setAcl /shell/q world:anyone:r
getAcl -s /shell/q
set /shell/q x
get /nothing
delete /shell
delete /shell/q 0
delete /shell/q
ls /nothing true
addWatch -m WRONG /shell
create -s /shell/ x
get
create
get x
create -x /null
addauth digest a:b
whoami
getEphemerals
getAllChildrenNumber /shell
sync /
printwatches
get /shell true
set /shell watched
history
deleteall /shell
ls /
`

const connected = 'state:SyncConnected type:None path:null'
const changed = 'state:SyncConnected type:NodeDataChanged path:/shell'
const closed = 'state:Closed type:None path:null'

/**
 * Separates the watch events from the other output, and removes transaction ids, times and ports. Apache's shell prints
 * an event from a thread of its own, in two pieces, and each piece can land anywhere, also inside a line.
 */
function comparable({ exitCode, stdout, stderr }: ToolResult): { events: string[]; rest: object } {
  const plain = (text: string): string =>
    text
      .replace(/0x[0-9a-f]{2,}|0x[1-9a-f]/g, '0x…')
      .replace(/time = .*/g, 'time = …')
      .replace(/127\.0\.0\.1:\d+/g, 'HOST')
  const pieces = /\n(?:WATCHER::|WatchedEvent (.*))(?:\n|$)/g
  return {
    events: Array.from(stdout.matchAll(pieces), ([, event]) => event).filter((event) => event !== undefined),
    rest: { exitCode, stdout: plain(stdout.replace(pieces, '')), stderr: plain(stderr) }
  }
}

test('the output of a shell is compared without regard to the place of its events', () => {
  const of = (stdout: string) => comparable({ exitCode: 0, stdout, stderr: '' })
  const [head, event, output] = ['\nWATCHER::\n', `\nWatchedEvent ${changed}\n`, 'one\n\n[a, b]\n']
  for (let first = 0; first <= output.length; first++)
    for (let second = first; second <= output.length; second++) {
      const mixed = output.slice(0, first) + head + output.slice(first, second) + event + output.slice(second)
      assert.deepEqual(of(mixed), { events: [changed], rest: { exitCode: 0, stdout: output, stderr: '' } })
    }
})

/**
 * Types the commands, and `quit` only after the event of the change: Apache's shell drops the events that it has not
 * printed at its exit.
 */
async function typeInto(program: string, args: string[]): Promise<ToolResult> {
  const child = spawn(program, args, { timeout: 120_000, killSignal: 'SIGKILL' })
  const stderr = text(child.stderr)
  let stdout = ''
  child.stdin.on('error', () => {}) // a shell that ends early fails the comparison
  child.stdin.write(shellInput)
  child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
    stdout += chunk
    if (stdout.includes(changed) && !child.stdin.writableEnded) child.stdin.end('quit\n')
  })
  const [exitCode] = await once(child, 'close')
  return { exitCode, stdout, stderr: await stderr }
}

test('both shells print the same, on both services', async (t) => {
  if (toolchain(t, 'Java with Maven', zooKeeperClassPath) === undefined) return
  const java = (address: string): [string, string[]] => ['java', [...kafka39('none'), SHELL, '-server', address]]
  const ours = (address: string): [string, string[]] => [command('zookeeper-shell'), [address]]
  const { ours: onOurs, apache: onApache } = await withBoth(async (address, kind) => {
    const [original, own] = [comparable(await typeInto(...java(address))), comparable(await typeInto(...ours(address)))]
    assert.deepEqual(own.events, [connected, changed, closed], kind)
    assert.deepEqual(original.events, [connected, changed, closed].slice(0, Math.max(2, original.events.length)), kind)
    assert.deepEqual(own.rest, original.rest, kind)
    for (const words of kind === 'apache' ? ['ls /', 'get /nothing'] : []) {
      const run = async ([program, args]: [string, string[]]) =>
        comparable(await runProcess(program, [...args, ...words.split(' ')]))
      const [original, own] = await Promise.all([run(java(address)), run(ours(address))])
      assert.deepEqual(own.events, [connected], words)
      assert.deepEqual(original.events, [connected].slice(0, original.events.length), words)
      assert.deepEqual(own.rest, original.rest, words)
    }
    return original.rest
  })
  assert.deepEqual(onOurs, onApache)
})

test('Apache Kafka 3.9 does its basic work, and survives a kill of ZooKeeper', async (t: TestContext) => {
  if (toolchain(t, 'Java with Maven', zooKeeperClassPath) === undefined) return
  await using zooKeeper = await startZooKeeper('odradek')
  await using broker = await oldBroker('3.9', `127.0.0.1:${zooKeeper.port}/kafka`, {
    'zookeeper.session.timeout.ms': '60000'
  })
  await startOldBroker(broker)
  await using kafka = new Kafka({ brokers: `127.0.0.1:${broker.port}` })
  const topics = async (...args: string[]): Promise<string> =>
    successful(await runProcess(command('kafka-topics'), ['--zookeeper', `127.0.0.1:${zooKeeper.port}/kafka`, ...args]))

  assert.match(await topics('--create', '--topic', 'quickstart-events'), /Created topic quickstart-events/)
  await kafka.producer().sendBatch('quickstart-events', [{ value: 'one' }, { value: 'two' }])
  assert.deepEqual(await valuesUntil(kafka, 'quickstart-events', 'two'), ['one', 'two'])
  const shell = (...args: string[]): Promise<ToolResult> =>
    runProcess(command('zookeeper-shell'), [`127.0.0.1:${zooKeeper.port}/kafka`, ...args])
  assert.match((await shell('ls', '/brokers/ids')).stdout, /\[0\]/)
  assert.match((await shell('get', '/brokers/topics/quickstart-events')).stdout, /"partitions":\{"0":\[0\]\}/)

  await compareView(`127.0.0.1:${zooKeeper.port}`)

  const registration = successful(await shell('stat', '/brokers/ids/0'))
  await zooKeeper.stop('SIGKILL')
  await zooKeeper.start(() => isServing(zooKeeper.port))
  assert.match(await topics('--create', '--topic', 'after', '--partitions', '2'), /Created topic after/)
  await eventually(
    async () => assert.match(await topics('--describe', '--topic', 'after'), /PartitionCount: 2/),
    60_000
  )
  assert.equal((await shell('stat', '/brokers/ids/0')).stdout, registration, 'the session of the broker went on')
})

/** Starts our broker beside the cluster of Kafka 3.9 under /kafka, and compares the znodes of both. */
async function compareView(address: string): Promise<void> {
  await using broker = await oldBroker('odradek', `${address}/ours`)
  await startOldBroker(broker)
  await using kafka = new Kafka({ brokers: `127.0.0.1:${broker.port}` })
  await kafka.admin().createTopics([{ name: 'quickstart-events', numPartitions: 1, replicationFactor: 1 }])
  const read = async (chroot: string, path: string): Promise<unknown> => {
    const text = JSON.stringify(await znodeAt(address + chroot, path))
    // Ids, ports and times differ.
    return JSON.parse(text.replace(/"topic_id":"[\w-]{22}"/, '"topic_id":""').replace(/\d{4,}/g, '1'))
  }
  const topic = '/topics/quickstart-events'
  const paths = [
    '/admin',
    '/brokers',
    '/brokers/ids/0',
    `/brokers${topic}`,
    `/brokers${topic}/partitions/0/state`,
    '/config',
    `/config${topic}`,
    '/controller',
    '/controller_epoch'
  ]
  for (const path of paths)
    await eventually(async () => assert.deepEqual(await read('/ours', path), await read('/kafka', path)), 60_000)

  await broker.stop()
  await using intruder = await oldBroker('3.9', `${address}/ours`, { 'broker.id': '7' })
  await assert.rejects(startOldBroker(intruder))
  assert.match(intruder.output, /odradek\.metadata\.log/, 'Apache Kafka makes no second cluster of the view')
}

test('three brokers of Kafka 3.9 lose no record when the leader of the ensemble and then their controller are killed', async (t) => {
  if (toolchain(t, 'Java with Maven', zooKeeperClassPath) === undefined) return
  await using ended = new AsyncDisposableStack()
  const servers = (await startEnsemble()).map((server) => ended.use(server))
  const address = servers.map(({ port }) => `127.0.0.1:${port}`).join(',')
  const settings = (id: number) => ({
    'broker.id': String(id),
    'zookeeper.session.timeout.ms': '6000',
    'zookeeper.connection.timeout.ms': '60000'
  })
  const brokers = await Promise.all(
    [0, 1, 2].map(async (id) => startOldBroker(ended.use(await oldBroker('3.9', address, settings(id)))))
  )
  await using kafka = new Kafka({ brokers: brokers.map(({ port }) => `127.0.0.1:${port}`).join(',') })
  const read = (path: string) => eventually(async () => (await znodeAt(address, path)).json, 60_000)
  const controllerId = async () => Number((await read('/controller')).brokerid)
  const first = await controllerId()
  const replicas = [0, 1, 2].map((step) => (first + step) % 3)
  await eventually(
    () =>
      kafka
        .admin()
        .createTopics([
          { name: 'load', replicasAssignments: { 0: replicas }, configs: { 'min.insync.replicas': '2' } }
        ]),
    60_000
  )

  // The producer never pauses, so each kill meets records that are under way.
  const producer = kafka.producer()
  const acknowledged: string[] = []
  let isLoading = true
  const load = (async () => {
    while (isLoading) {
      const value = String(acknowledged.length)
      await producer.sendBatch('load', [{ value, partition: 0 }])
      acknowledged.push(value)
    }
  })()
  const goesOn = (): Promise<unknown> => {
    const count = acknowledged.length + 10
    return Promise.race([load, eventually(() => assert.ok(acknowledged.length >= count), 120_000)])
  }
  load.catch(() => undefined) // the waits below report the failure
  ended.defer(() => {
    isLoading = false
  })
  await goesOn()
  const leader = await eventually(async () => {
    const modes = await Promise.all(servers.map(({ port }) => modeOf(port)))
    return servers[modes.indexOf('leader')] ?? assert.fail('no server leads')
  }, 60_000)
  await leader.stop('SIGKILL')
  // Only a controller that is back in the ensemble can start a new topic.
  await eventually(async () => {
    await kafka
      .admin()
      .createTopics([{ name: 'later', numPartitions: 1, replicationFactor: 1 }])
      .catch(() => undefined)
    await znodeAt(address, '/brokers/topics/later/partitions/0/state')
  }, 120_000)
  await goesOn()
  const killed = await controllerId()
  await brokers[killed].stop('SIGKILL')
  await eventually(async () => {
    const others = replicas.filter((id) => id !== killed)
    assert.ok(others.includes(await controllerId()))
    assert.ok(others.includes(Number((await read('/brokers/topics/load/partitions/0/state')).leader)))
  }, 120_000)
  await goesOn()
  isLoading = false
  await load
  assert.deepEqual(await valuesUntil(kafka, 'load', String(acknowledged.length - 1)), acknowledged)
})
