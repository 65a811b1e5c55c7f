// Tests the container image without a container engine: its files are unpacked into a folder, and its start script runs
// with that folder as root, the way Testcontainers calls it.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, describe, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { freePortWithQuorum } from '@odradek/testkit/ports'
import { freePort } from '../support/brokers.ts'
import { znodeAt } from '../support/zookeeper.ts'
import { unpackImage } from './container.ts'

const root = join(import.meta.dirname, '../..')
const isPossible = process.platform === 'linux' && process.getuid?.() === 0

describe('the image', { skip: !isPossible && 'another root needs Linux and its administrator' }, () => {
  const place = mkdtempSync(join(tmpdir(), 'odradek-image-'))
  const folder = join(place, 'root')
  const image = /^ENV (.*)$/gm
  const settings = readFileSync(join(root, 'deploy/Dockerfile'), 'utf8')
  const workDir = Array.from(settings.matchAll(/^WORKDIR (.*)$/gm), ([, path]) => path).at(-1) ?? '/'
  before(
    () => {
      unpackImage(folder)
      // A container engine would mount /proc, where Node finds its own program.
      mkdirSync(join(folder, 'proc/self'), { recursive: true })
      symlinkSync('/usr/bin/node', join(folder, 'proc/self/exe'))
      // A shell opens /dev/null for a command in the background.
      spawnSync('install', ['-D', '-m', '666', '/dev/null', join(folder, 'dev/null')])
    },
    { timeout: 600_000 }
  )
  after(() => rmSync(place, { recursive: true, force: true }))
  afterEach(() => {
    rmSync(join(folder, 'var/lib/kafka/data'), { recursive: true })
    spawnSync('install', ['-d', '-o', '1000', join(folder, 'var/lib/kafka/data')])
  })

  test('has the notice', () => assert.match(readFileSync(join(folder, 'opt/odradek/NOTICE'), 'utf8'), /Apache Kafka/))

  /** Runs a command of the image with its variables and its user. */
  const start = (variables: Readonly<Record<string, string>>, ...command: string[]): ChildProcess => {
    const env = [...settings.matchAll(image)].map(([, text]) => text)
    const given = Object.entries(variables).map(([name, value]) => `${name}=${value}`)
    const args = ['--userspec=1000:1000', folder, '/usr/bin/env', '-i', '-C', workDir, ...env, ...given, ...command]
    return spawn('chroot', args, { stdio: ['ignore', 'pipe', 'pipe'], detached: true })
  }
  /** Waits for the line that Testcontainers waits for. The output is read on, so that the node can write. */
  const running = (child: ChildProcess, line = /Transitioning from RECOVERY to RUNNING/) =>
    new Promise<void>((resolve, reject) => {
      let output = ''
      for (const stream of [child.stdout, child.stderr])
        stream?.on('data', (piece) => {
          output += piece
          if (line.test(output)) resolve()
        })
      child.once('close', () => reject(new Error(output)))
    })
  const stop = async (child: ChildProcess, signal = 'SIGTERM') => {
    // The shell of a script ends before its node, which keeps the output open.
    const ended = once(child, 'close')
    process.kill(-(child.pid as number), signal)
    await ended
  }
  const roundTrip = async (port: number) => {
    await using client = new Kafka({ brokers: `localhost:${port}` })
    await client.admin().createTopics(['trip'], { ifNotExists: true })
    return (await client.producer().send('trip', { value: 'there' })).offset
  }

  // The module for Go formats the directories by a line that it adds to a script of the image.
  const format =
    'kafka-storage format --ignore-formatted -t "$(kafka-storage random-uuid)" -c /etc/kafka/kafka.properties'
  const scripts = {
    Java: ['/etc/kafka/docker/run'],
    Go: [
      'cd /etc/confluent/docker',
      '. ./bash-config',
      'sed -i /KAFKA_ZOOKEEPER_CONNECT/d configure',
      `echo '${format}' >> configure`,
      './configure',
      './launch'
    ]
  }
  for (const [language, commands] of Object.entries(scripts))
    test(`starts as Testcontainers for ${language} starts it`, { timeout: 180_000 }, async (t) => {
      const configure = join(folder, 'etc/kafka/docker/configure')
      const original = readFileSync(configure)
      t.after(() => writeFileSync(configure, original))
      const [port, internal, controller] = [await freePort(), await freePort(), await freePort()]
      const script = '/tmp/testcontainers_start.sh'
      const child = start(
        {
          CLUSTER_ID: '4L6g3nShT-eMCtK--X86sw',
          KAFKA_NODE_ID: '1',
          KAFKA_PROCESS_ROLES: 'broker,controller',
          KAFKA_LISTENERS: `PLAINTEXT://:${port},BROKER://:${internal},CONTROLLER://:${controller}`,
          KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
          KAFKA_INTER_BROKER_LISTENER_NAME: 'BROKER',
          KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
          KAFKA_CONTROLLER_QUORUM_VOTERS: `1@localhost:${controller}`,
          KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '1',
          KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: '9223372036854775807'
        },
        ...['sh', '-c', `while [ ! -f ${script} ]; do sleep 0.1; done; ${script}`]
      )
      // The address is known once the container runs.
      const lines = [
        '#!/bin/bash',
        `export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:${port},BROKER://localhost:${internal}`,
        ...commands
      ]
      writeFileSync(join(folder, 'tmp/script'), `${lines.join('\n')}\n`)
      chmodSync(join(folder, 'tmp/script'), 0o777)
      renameSync(join(folder, 'tmp/script'), join(folder, script))
      await running(child)
      assert.equal(await roundTrip(port), 0)
      await stop(child)
      rmSync(join(folder, script))
    })

  test('runs a ZooKeeper beside the broker, as Testcontainers for Node and Python does', {
    timeout: 120_000
  }, async () => {
    const [zooKeeperPort, port] = [await freePort(), await freePortWithQuorum()]
    const address = `127.0.0.1:${zooKeeperPort}`
    const script = [
      `printf 'clientPort=${zooKeeperPort}\\nclientPortAddress=127.0.0.1\\ndataDir=/var/lib/zookeeper/data\\n' > zookeeper.properties || exit`,
      'zookeeper-server-start zookeeper.properties &',
      `/etc/confluent/docker/run KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:${port}`
    ]
    const child = start({ KAFKA_BROKER_ID: '7', KAFKA_ZOOKEEPER_CONNECT: address }, 'bash', '-c', script.join('\n'))
    try {
      await running(child, /\[KafkaServer id=7\] started/)
      assert.equal(await roundTrip(port), 0)
      assert.deepEqual((await znodeAt(address, '/cluster/members')).children, ['7'])
    } finally {
      await stop(child, 'SIGKILL')
    }
  })

  test("takes the variables and the volume of Bitnami's image", { timeout: 180_000 }, async (t) => {
    const [port, controller] = [await freePort(), await freePort()]
    const mounts = join(folder, 'proc/self/mounts')
    writeFileSync(mounts, '/dev/sda1 /bitnami ext4 rw 0 0\n')
    t.after(() => rmSync(mounts))
    const variables = {
      KAFKA_KRAFT_CLUSTER_ID: 'abcdefghijklmnopqrstug',
      KAFKA_CFG_NODE_ID: '0',
      KAFKA_CFG_PROCESS_ROLES: 'controller,broker',
      KAFKA_CFG_LISTENERS: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controller}`,
      KAFKA_CFG_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
      KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: `127.0.0.1:${controller}`
    }
    // Each of several controllers would otherwise become a cluster of its own.
    const several = `KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=127.0.0.1:${controller},127.0.0.1:${await freePort()}`
    await assert.rejects(
      running(start(variables, '/etc/kafka/docker/run', several, 'KAFKA_PROCESS_ROLES=controller,broker')),
      /--initial-controllers/
    )
    const child = start(variables, '/etc/kafka/docker/run')
    await running(child)
    try {
      await roundTrip(port)
      await using client = new Kafka({ brokers: `localhost:${port}` })
      await client.admin().alterConsumerGroupOffsets('only-broker', [{ topic: 'trip', partition: 0, offset: 1 }])
      assert.match(
        readFileSync(join(folder, 'bitnami/kafka/data/meta.properties'), 'utf8'),
        /^cluster.id=abcdefghijklmnopqrstug$/m
      )
    } finally {
      await stop(child)
    }
  })

  test('does not format an empty volume beside a used directory of metadata', { timeout: 180_000 }, async () => {
    const [port, controller] = [await freePort(), await freePort()]
    const variables = {
      KAFKA_LISTENERS: `PLAINTEXT://:${port},CONTROLLER://:${controller}`,
      KAFKA_CONTROLLER_QUORUM_VOTERS: `1@localhost:${controller}`,
      KAFKA_LOG_DIRS: '/var/lib/kafka/data/logs',
      KAFKA_METADATA_LOG_DIR: '/var/lib/kafka/data/metadata'
    }
    const first = start(variables, '/etc/kafka/docker/run')
    await running(first)
    await stop(first)
    const logs = join(folder, variables.KAFKA_LOG_DIRS)
    renameSync(logs, `${logs}-away`)
    spawnSync('install', ['-d', '-o', '1000', logs])
    const second = start(variables, '/etc/kafka/docker/run')
    await assert.rejects(
      running(second).then(() => stop(second)),
      /mount/
    )
  })

  test('is one node by default, keeps its data and its id, and takes settings as arguments', {
    timeout: 180_000
  }, async () => {
    const [port, controller] = [await freePort(), await freePort()]
    const variables = {
      KAFKA_LISTENERS: `PLAINTEXT://:${port},CONTROLLER://:${controller}`,
      KAFKA_CONTROLLER_QUORUM_VOTERS: `1@localhost:${controller}`
    }
    for (const offset of [0, 1]) {
      const id: Record<string, string> = offset === 0 ? { CLUSTER_ID: 'MkU3OEVBNTcwNTJENDM2Qk' } : {}
      const child = start(
        { ...variables, ...id },
        '/etc/kafka/docker/run',
        `KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:${port}`
      )
      await running(child)
      assert.equal(await roundTrip(port), offset)
      await stop(child)
    }
  })

  test('applies a mounted module that imports the packages, and warns about each init script', async (t) => {
    const [port, controller] = [await freePort(), await freePort()]
    const scripts = join(folder, 'docker-entrypoint-initdb.d')
    mkdirSync(scripts)
    t.after(() => rmSync(scripts, { recursive: true }))
    for (const name of ['acls', 'users.sh']) writeFileSync(join(scripts, name), '')
    writeFileSync(
      join(folder, 'etc/kafka/apply/topics.ts'),
      "import '@odradek/schema-registry'\nimport { topic } from 'odradek'\nexport const orders = topic('orders', { config: { numPartitions: 2 } })\n"
    )

    const variables = {
      KAFKA_LISTENERS: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controller}`,
      KAFKA_ADVERTISED_LISTENERS: `PLAINTEXT://127.0.0.1:${port}`,
      KAFKA_CONTROLLER_QUORUM_VOTERS: `1@127.0.0.1:${controller}`,
      KAFKA_ODRADEK_APPLY_FILES: '/etc/kafka/apply/topics.ts'
    }
    const child = start(variables, '/etc/kafka/docker/run')
    let errors = ''
    child.stderr?.on('data', (chunk) => (errors += chunk))
    await running(child)
    try {
      assert.deepEqual(errors.match(/(?<=WARN .*initdb\.d\/)[\w.]+/g), ['acls', 'users.sh'])
      await using client = new Kafka({ brokers: `127.0.0.1:${port}` })
      assert.equal((await client.admin().describeTopics(['orders'])).get('orders')?.partitions.length, 2)
    } finally {
      await stop(child)
    }
  })

  for (const [phase, line, exitCode] of [
    ['configuration', /KAFKA_HEAP_OPTS/, 143],
    ['formatting', /Formatting/, 143],
    ['normal operation', /Kafka Server started/, 0]
  ] as const) {
    test(`exits when process 1 receives SIGTERM during ${phase}`, { timeout: 60_000 }, async (t) => {
      const script = 'ip link set lo up && read -r pid _ </proc/self/stat && echo $pid && exec "$@"'
      const container = ['chroot', '--userspec=1000:1000', folder, '/usr/bin/env', '-i', 'PATH=/usr/bin']
      const command = [...container, 'KAFKA_HEAP_OPTS=-Xmx1g', '/etc/kafka/docker/run']
      const child = spawn('unshare', ['--net', '--pid', '--fork', 'sh', '-c', script, 'sh', ...command])
      const [[output]] = await Promise.all([once(child.stdout, 'data'), running(child, line)])
      const pid = Number.parseInt(String(output), 10)
      t.after(() => child.exitCode === null && process.kill(pid, 'SIGKILL'))

      process.kill(pid, 'SIGTERM')
      assert.deepEqual(await once(child, 'exit'), [exitCode, null])
    })
  }

  test('has the serdes of a schema registry for its console', async () => {
    const module = 'file:///opt/odradek/lib/schema-registry/json.js'
    const child = start(
      {},
      'node',
      '-e',
      `import('${module}').then((found) => new found.TypeScriptFile()).then(() => console.log('there'))`
    )
    const output = await Array.fromAsync(child.stdout as NodeJS.ReadableStream)
    assert.equal(output.join(''), 'there\n')
  })

  test('has the commands of Kafka where its image has them', async () => {
    const child = start({}, '/opt/kafka/bin/kafka-topics.sh', '--version')
    assert.match(
      String(
        (await (child.stdout as NodeJS.ReadableStream & AsyncIterable<Buffer>)[Symbol.asyncIterator]().next()).value
      ),
      /^4\./
    )
  })
})
