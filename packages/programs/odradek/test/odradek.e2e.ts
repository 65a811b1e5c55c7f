// The odradek command for its users: topics, records in both directions, groups, settings, profiles, completion, and
// its error messages.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import type { CommandIo } from '../src/commands/support/io.ts'
import { type EmbeddedKafka, Kafka, startKafka } from '../src/index.ts'
import { main } from '../src/main.ts'
import { odradek, spawnCommand } from './support/spawn-command.ts'

const folder = mkdtempSync(join(tmpdir(), 'odradek-cli-'))
let kafka: EmbeddedKafka
before(async () => {
  kafka = await startKafka()
})
after(async () => {
  await kafka[Symbol.asyncDispose]()
  rmSync(folder, { recursive: true })
})

interface Result {
  readonly code: number
  readonly out: string
  readonly err: string
}

interface Situation {
  onErr?(text: string): void
  readonly input?: string | readonly Buffer[] | AsyncIterable<Uint8Array>
  readonly signal?: AbortSignal
  /** The reader of the output has closed it. */
  readonly isUnread?: boolean
  readonly isTerminal?: boolean
  readonly env?: Record<string, string>
}

async function run(
  args: readonly string[],
  { input = '', isTerminal = false, env = {}, signal, isUnread = false, onErr }: Situation = {}
): Promise<Result> {
  const [out, err]: [Buffer[], string[]] = [[], []]
  const io: CommandIo = {
    out: (data) => void out.push(Buffer.from(data)),
    err(text) {
      err.push(text)
      onErr?.(text)
    },
    drained: async () => !isUnread,
    input: (async function* () {
      yield* typeof input === 'string' ? [Buffer.from(input)] : input
    })(),
    signal: signal ?? new AbortController().signal,
    cwd: folder,
    env: {
      ODRADEK_BROKERS: kafka.bootstrapServers,
      ODRADEK_PROFILES: join(folder, 'profiles.json'),
      NO_COLOR: '1',
      ...env
    },
    isOutputTerminal: isTerminal,
    isErrorTerminal: false,
    isInputTerminal: false
  }
  const code = await main(args, io)
  return { code, out: Buffer.concat(out).toString('utf8'), err: err.join('') }
}

const lines = (text: string): unknown[] =>
  text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))

describe('odradek topic', () => {
  test('creates, lists, describes, extends and deletes topics, and reports the one that failed', async () => {
    assert.deepEqual(await run(['topic', 'create', 'a', 'b', '-p', '2', '-c', 'retention.ms=1000']), {
      code: 0,
      out: 'created a\ncreated b\n',
      err: ''
    })
    const again = await run(['topic', 'create', 'a'])
    assert.equal(again.code, 1)
    assert.match(again.err, /^a: .*exists.*\(TOPIC_ALREADY_EXISTS\)\n$/)
    assert.equal((await run(['topic', 'create', 'a', '--if-not-exists'])).code, 0)
    const [first] = lines((await run(['topic', 'ls', '^a$'])).out) as { name: string; partitions: number }[]
    assert.deepEqual([first.name, first.partitions], ['a', 2])
    assert.equal((await run(['topic', 'add-partitions', 'a', '3'])).out, 'a has 3 partitions\n')
    assert.equal(lines((await run(['topic', 'describe', 'a'])).out).length, 3)
    assert.equal((await run(['topic', 'delete', 'b', '--dry-run'])).out, 'would delete b\n')
    assert.equal((await run(['topic', 'delete', 'b'])).out, 'deleted b\n')
    const gone = await run(['topic', 'describe', 'b'])
    assert.equal(gone.code, 1)
    assert.match(gone.err, /^There is no topic b: /)
  })

  test('accepts its arguments in any order with the common options, and under the names of other tools', async () => {
    await run(['topic', 'create', 'in-order', '-p', '1'])
    const env = { ODRADEK_BROKERS: 'localhost:1' }
    const { out } = await run(['topic', 'ls', 'in-order', '-o', 'yaml'])
    assert.match(out, /^- name: in-order\n/)
    const brokers = kafka.bootstrapServers
    for (const args of [
      ['-b', brokers, 'topic', 'ls', 'in-order', '-o', 'yaml'],
      ['-o', 'yaml', `--brokers=${brokers}`, 'topic', 'list', 'in-order'],
      ['topic', `-b${brokers}`, '-oyaml', 'ls', 'in-order'],
      ['topic', 'ls', 'in-order', '-o', 'yaml', '-b', `PLAINTEXT://${brokers}`],
      ['-X', `bootstrap.servers=${brokers}`, 'topic', '-o', 'yaml', 'ls', 'in-order']
    ])
      assert.deepEqual(await run(args, { env: args[0] === '-X' ? {} : env }), { code: 0, out, err: '' }, args.join(' '))
    assert.equal((await run(['config', 'get', 'topic', 'in-order', 'retention.ms', '-o', 'json'])).code, 0)
    assert.equal((await run(['topic', 'show', 'in-order'])).code, 0)
    assert.equal((await run(['topic', 'rm', 'in-order'])).out, 'deleted in-order\n')
  })

  test('prints a table by default, and JSON, YAML and all columns on request', async () => {
    await run(['topic', 'create', 'table-1', '-p', '1'])
    assert.equal(
      (await run(['topic', 'ls', 'table'], { isTerminal: true })).out,
      'NAME     PARTITIONS  REPLICAS\ntable-1  1           1\n'
    )
    assert.match(
      (await run(['topic', 'ls', 'table', '-o', 'wide'])).out,
      /^NAME +PARTITIONS +REPLICAS +UNDER-REPLICATED +OFFLINE +TOPIC-ID/
    )
    assert.match(
      (await run(['topic', 'ls', 'table', '-o', 'yaml'])).out,
      /^- name: table-1\n {2}partitions: 1\n {2}replicas: 1\n/
    )
    const coloured = await run(['topic', 'ls', 'table'], { isTerminal: true, env: { NO_COLOR: undefined as never } })
    assert.ok(coloured.out.startsWith('\u001b[1mNAME'))
  })
})

describe('records', () => {
  test('round-trip as NDJSON, with keys, headers, tombstones, empty values and bytes that are not text', async () => {
    await run(['topic', 'create', 'from', 'to', '-p', '1'])
    const records = [
      {
        key: 'k',
        value: 'v',
        headers: [
          { key: 'h', value: '1' },
          { key: 'h', value: null }
        ],
        timestamp: 1_700_000_000_000
      },
      { key: null, value: null, timestamp: 1 },
      { key: '', value: '', timestamp: 2 },
      { keyBase64: '/w==', valueBase64: 'gIE=', timestamp: 3 },
      { key: null, value: 'ends of lines elsewhere: \u2028 \u2029 \u0085 \r', timestamp: 4 }
    ]
    const input = records.map((record) => `${JSON.stringify(record)}\n`).join('')
    assert.equal((await run(['produce', 'from', '-i', 'json'], { input })).code, 0)
    const first = await run(['consume', 'from', '--from-beginning', '-e', '-o', 'json'])
    assert.equal((await run(['produce', 'to', '-i', 'json'], { input: first.out })).code, 0)
    const second = await run(['consume', 'to', '--from-beginning', '-e', '-o', 'json'])
    assert.equal(second.out, first.out.replaceAll('"topic":"from"', '"topic":"to"'))
    assert.deepEqual(
      lines(second.out).map((line) => {
        const { topic: _topic, partition: _partition, offset: _offset, ...rest } = line as Record<string, unknown>
        return rest
      }),
      records
    )
  })

  test('are printed by a format string, from an offset, from a time, the last ones, and up to a limit', async () => {
    await run(['topic', 'create', 'format', '-p', '1'])
    const input = 'a=1\nb=2\nc=3\nd=4\n'
    assert.equal((await run(['produce', 'format', '-K', '=', '-H', 'x=y'], { input })).code, 0)
    const consume = (...args: string[]) => run(['consume', 'format', ...args]).then(({ out }) => out)
    assert.equal(
      await consume('--from-beginning', '-e', '-f', '%t %p %o %k=%v %h %K/%V%%\\n'),
      'a 1 b 2 c 3 d 4'.replace(
        /(\w) (\d) ?/g,
        (_all, key, value) => `format 0 ${Number(value) - 1} ${key}=${value} x=y 1/1%\n`
      )
    )
    assert.equal(await consume('--offset', '2', '-e', '-f', '%v,'), '3,4,')
    assert.equal(await consume('--offset', '-1', '-e', '-f', '%v,'), '4,')
    assert.equal(await consume('--offset', '@0', '-n', '2', '-f', '%v\\x21'), '1!2!')
    assert.equal(await consume('-e'), '')
    const wrong = await run(['consume', 'format', '-f', '%q'])
    assert.equal(wrong.code, 1)
    assert.match(wrong.err, /The format has no %q/)
  })

  test('are read from Windows files, in UTF-16 and with a byte order mark', async () => {
    await run(['topic', 'create', 'windows', '-p', '1'])
    const json = '\ufeff{"key":"a","value":"Köln"}\r\n\r\n'
    for (const encoding of ['utf8', 'utf16le'] as const)
      assert.deepEqual(await run(['produce', 'windows', '-i', 'json'], { input: [Buffer.from(json, encoding)] }), {
        code: 0,
        out: '',
        err: ''
      })
    const typed = await run(['produce', 'windows', '-K', '='], { input: '\ufeffb=Ulm\r\n\r\n  \n' })
    assert.deepEqual([typed.code, typed.err], [0, 'The byte order mark before the input is removed\n'])
    assert.equal(
      await run(['consume', 'windows', '--from-beginning', '-e', '-f', '%k=%v ']).then(({ out }) => out),
      'a=Köln a=Köln b=Ulm '
    )
  })

  test('report the line of invalid input', async () => {
    const { code, err } = await run(['produce', 'from', '-i', 'json'], { input: '{"value":"a"}\n{"value":\n' })
    assert.equal(code, 1)
    assert.match(err, /^Line 2: not JSON.*\n1 record sent\n$/)
  })

  test('have the exact bytes of the lines, in one chunk or many', async () => {
    await run(['topic', 'create', 'bytes', '-p', '1'])
    const input = ['\u00ff=\u00fe\u0000\r\n', '=\n', 'last', '=', 'x']
    assert.equal(
      (await run(['produce', 'bytes', '-K', '='], { input: input.map((text) => Buffer.from(text, 'latin1')) })).code,
      0
    )
    const { out } = await run(['consume', 'bytes', '--from-beginning', '-e'])
    assert.deepEqual(
      lines(out).map((line) => {
        const { key, keyBase64, value, valueBase64 } = line as Record<string, unknown>
        return [key ?? keyBase64, value ?? valueBase64]
      }),
      [
        ['/w==', '/gA='],
        ['', ''],
        ['last', 'x']
      ]
    )
  })

  test('are read from the current position of a large file, and keep their order in a topic for small batches', async (t) => {
    await run(['topic', 'create', 'bulk', '-p', '2', '-c', 'max.message.bytes=20000'])
    const rows = Array.from({ length: 3000 }, (_, at) => `${at % 7}=${at} ${'größe'.repeat(at % 200)}`)
    writeFileSync(join(folder, 'bulk.txt'), `title\n${rows.join('\r\n')}`)
    const script = '{ read -r title; exec "$@"; } < "$0"'
    const command = [...odradek, 'produce', 'bulk', '-K', '=', '-b', kafka.bootstrapServers]
    const { ended } = spawnCommand(t, ['sh', '-c', script, join(folder, 'bulk.txt'), ...command])
    assert.deepEqual(await ended, { code: 0, errors: '' })

    const { out } = await run(['consume', 'bulk', '--from-beginning', '-e', '-f', '%k=%v\\n'])
    const byKey = (all: string[]) => Object.groupBy(all, (row) => row[0])
    assert.deepEqual(byKey(out.split('\n').slice(0, -1)), byKey(rows))
  })

  test('are sent when the user ends the input', async () => {
    await run(['topic', 'create', 'ended', '-p', '1'])
    const user = new AbortController()
    async function* input() {
      yield Buffer.from('a\nb\nhalf')
      user.abort('SIGINT')
      throw user.signal.reason
    }
    assert.equal((await run(['produce', 'ended'], { input: input(), signal: user.signal })).code, 130)
    assert.equal((await run(['consume', 'ended', '--from-beginning', '-e', '-f', '%v '])).out, 'a b ')
  })

  test('fail for a missing topic, and do not create it', async () => {
    const { code, err } = await run(['consume', 'mistyped', '-e'])
    assert.deepEqual([code, err], [1, 'There is no topic mistyped: odradek topic ls lists the topics\n'])
    await run(['topic', 'create', 'one-partition', '-p', '1'])
    assert.equal((await run(['consume', 'one-partition', 'mistyped', '-e'])).err, err)
    const meant = 'There is no topic one-partitoin: did you mean one-partition?\n'
    const mistyped = [
      ['consume'],
      ['topic', 'describe'],
      ['topic', 'delete'],
      ['topic', 'delete', '--dry-run'],
      ['config', 'ls', 'topic']
    ]
    for (const args of mistyped) {
      const told = await run([...args, 'one-partitoin'])
      assert.deepEqual([told.code, told.out, told.err], [1, '', meant], args.join(' '))
    }
    assert.equal((await run(['topic', 'add-partitions', 'one-partitoin', '3'])).err, meant)
    assert.equal((await run(['config', 'set', 'topic', 'one-partitoin', 'retention.ms=5'])).err, meant)
    assert.equal(
      (await run(['consume', 'one-partition', '-p', '0', '-p', '7'])).err,
      'one-partition has 1 partition(s), and no partition 7\n'
    )
    assert.equal((await run(['topic', 'ls', 'mistyped'])).out, '')
  })

  test('are awaited by a group, with a word, while their topic does not exist', async () => {
    const warned = Promise.withResolvers<string>()
    const reading = run(['consume', 'later', '-g', 'early', '--from-beginning', '-n', '1', '-f', '%v'], {
      onErr: warned.resolve
    })
    assert.match(await warned.promise, /^There is no topic later yet/)
    await run(['topic', 'create', 'later'])
    await run(['produce', 'later'], { input: 'a\n' })
    assert.equal((await reading).out, 'a')
  })

  test('are read by a group, whose lag and offsets can be shown and moved', async () => {
    await run(['topic', 'create', 'grouped', '-p', '2'])
    await run(['produce', 'grouped', '-p', '1'], { input: '1\n2\n3\n' })
    assert.equal(
      (await run(['consume', 'grouped', '-g', 'readers', '--from-beginning', '-n', '3', '-f', '%v'])).out,
      '123'
    )
    const rows = async () =>
      lines((await run(['group', 'describe', 'readers'])).out) as { partition: number; offset: number; lag: number }[]
    assert.deepEqual(
      (await rows()).filter(({ partition }) => partition === 1).map(({ offset, lag }) => [offset, lag]),
      [[3, 0]]
    )
    const dry = await run(['group', 'reset', 'readers', '-t', 'grouped:1', '--to', 'start', '--dry-run'])
    assert.deepEqual(lines(dry.out), [{ topic: 'grouped', partition: 1, offset: 0 }])
    assert.equal((await run(['group', 'reset', 'readers', '-t', 'grouped:1', '--to', '1'])).code, 0)
    assert.deepEqual(
      (await rows()).filter(({ partition }) => partition === 1).map(({ offset, lag }) => [offset, lag]),
      [[1, 2]]
    )
    assert.equal((await run(['group', 'delete', 'readers'])).out, 'deleted readers\n')
  })
})

test('odradek group reset moves a share group', async () => {
  await run(['topic', 'create', 'queued'])
  await run(['produce', 'queued'], { input: '1\n2\n3\n' })
  const client = new Kafka({ brokers: kafka.bootstrapServers })
  const consumer = client.shareConsumer({ groupId: 'workers' })
  consumer.subscribe(['queued'])
  const shown = async () => (await run(['group', 'describe', 'workers'])).out
  while (!(await shown()).includes('"queued"')) await consumer.poll({ timeoutMs: 50 })
  await client.close()

  // Give the group a start offset: it has none if the consumer closed before its first fetch.
  const toEnd = await run(['group', 'reset', 'workers', '-t', 'queued', '--to', 'end'])
  assert.deepEqual({ code: toEnd.code, err: toEnd.err }, { code: 0, err: '' })

  const backwards = await run(['group', 'reset', 'workers', '-t', 'queued', '--to', '1'])
  assert.equal(backwards.code, 0)
  assert.match(backwards.err, /will run the records of queued-0 .* including those that it has finished/)
  const [{ offset, lag }] = lines(await shown()) as { offset: number; lag: number }[]
  assert.deepEqual([offset, lag], [1, 2])
})

test('odradek config sets, shows and resets the settings of a topic', async () => {
  await run(['topic', 'create', 'settings'])
  assert.equal(
    (await run(['config', 'set', 'topic', 'settings', 'retention.ms=60000', 'cleanup.policy=compact'])).out,
    'changed retention.ms, cleanup.policy\n'
  )
  const shown = () =>
    run(['config', 'ls', 'topic', 'settings']).then(({ out }) =>
      (out === '' ? [] : lines(out)).map((row) => (row as { name: string }).name)
    )
  assert.deepEqual(await shown(), ['cleanup.policy', 'retention.ms'])
  assert.equal((await run(['config', 'ls', 'topic', 'settings', 'retention.ms'])).code, 0)
  const unknown = await run(['config', 'ls', 'topic', 'settings', 'retention.mss'])
  assert.deepEqual(
    [unknown.code, unknown.err],
    [1, 'topic settings has no setting retention.mss: did you mean retention.ms?\n']
  )
  await run(['config', 'unset', 'topic', 'settings', 'retention.ms'])
  assert.deepEqual(await shown(), ['cleanup.policy'])
  const wrong = await run(['config', 'set', 'topic', 'settings', 'retention.ms=soon'])
  assert.equal(wrong.code, 1)
  assert.match(wrong.err, /retention\.ms/)
})

test('odradek cluster prints the brokers and the features', async () => {
  const [broker] = lines((await run(['cluster', 'info'])).out) as { broker: number; isController: boolean }[]
  assert.deepEqual([broker.broker, broker.isController], [1, true])
  assert.ok(
    lines((await run(['cluster', 'features'])).out).some(
      (row) => (row as { feature: string }).feature === 'metadata.version'
    )
  )
})

test('an unreachable broker is reported by its advertised address', async () => {
  await using hidden = await startKafka({ config: { 'advertised.listeners': 'PLAINTEXT://localhost:1' } })
  const { code, err } = await run([
    'topic',
    'ls',
    '-b',
    hidden.bootstrapServers,
    '-X',
    'default.api.timeout.ms=3500',
    '-X',
    'request.timeout.ms=3400'
  ])
  assert.equal(code, 1)
  assert.match(
    err,
    /\nA broker of the cluster advertises localhost:1 \(advertised\.listeners\), which cannot be reached from here\n$/
  )
})

test('--watch repeats until its output is closed, and keeps the text above the table', async () => {
  const { code, out } = await run(['cluster', 'info', '--watch'], { isTerminal: true, isUnread: true })
  assert.equal(code, 0)
  assert.ok(out.startsWith('\u001b[2J\u001b[Hcluster '))
  assert.match(out, /cluster [\w-]{22}\nBROKER/)
})

test('profiles are kept in a file that only its owner can read, and select the cluster of a command', async () => {
  const env = { ODRADEK_BROKERS: undefined as never }
  assert.equal(
    (await run(['profile', 'create', 'here', '-b', kafka.bootstrapServers, '-X', 'sasl.jaas.config=secret'], { env }))
      .code,
    0
  )
  if (process.platform !== 'win32') assert.equal(statSync(join(folder, 'profiles.json')).mode & 0o777, 0o600)
  assert.equal((await run(['profile', 'create', 'nowhere', '-b', 'localhost:1'], { env })).code, 0)
  assert.match(
    (await run(['profile', 'ls', '-o', 'table'], { env })).out,
    /^CURRENT {2}NAME {5}BROKERS\n {9}here +[\w.]+:\d+\n\* +nowhere +localhost:1\n$/
  )
  assert.equal((await run(['profile', 'ls'], { env })).out.includes('secret'), false)
  assert.equal((await run(['cluster', 'info', '--profile', 'here'], { env })).code, 0)
  assert.equal((await run(['profile', 'use', 'here'], { env })).code, 0)
  assert.equal((await run(['cluster', 'info'], { env })).code, 0)
  const unknown = await run(['cluster', 'info', '--profile', 'there'], { env })
  assert.deepEqual([unknown.code, unknown.err], [1, 'There is no profile there. Known: here, nowhere.\n'])
  await run(['profile', 'delete', 'here'], { env })
})

test('a profile holds references to secrets, which are looked up on use', async () => {
  const env = { ODRADEK_BROKERS: undefined as never, SECRET_HOST: kafka.bootstrapServers }
  const provider = 'config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider'
  const settings = ['config.providers=env', provider, `client.id=$\{env:SECRET_HOST}`].flatMap((each) => ['-X', each])
  const made = await run(['profile', 'create', 'elsewhere', '-b', `$\{env:SECRET_HOST}`, ...settings], { env })
  assert.equal(made.code, 0, made.err)
  assert.equal(readFileSync(join(folder, 'profiles.json'), 'utf8').includes(kafka.bootstrapServers), false)
  assert.equal((await run(['cluster', 'info', '--profile', 'elsewhere'], { env })).code, 0)
  const { code, err } = await run(['cluster', 'info', '--profile', 'elsewhere'], {
    env: { ...env, SECRET_HOST: undefined as never }
  })
  assert.deepEqual([code, err.includes('the environment of this process has no such variable')], [1, true])
  await run(['profile', 'delete', 'elsewhere'], { env })
})

test('completion offers commands, verbs and topic names', async () => {
  await run(['topic', 'create', 'complete-me'])
  const complete = (...words: string[]) => run(['__complete', ...words]).then(({ out }) => out.trim().split('\n'))
  assert.deepEqual(await complete('con'), ['config', 'console', 'consume'])
  assert.deepEqual(await complete('topic', 'de'), ['delete', 'describe'])
  assert.deepEqual(await complete('consume', 'complete'), ['complete-me'])
  assert.deepEqual(await complete('topic', 'delete', 'complete'), ['complete-me'])
  for (const shell of ['bash', 'zsh', 'fish'])
    assert.match((await run(['completion', shell])).out, /odradek __complete/)
})

test('completion offers options, their values, files, and topics of the cluster in the command line', async () => {
  await run(['topic', 'create', 'complete-options'])
  writeFileSync(join(folder, 'client.properties'), '')
  const complete = (...words: string[]) => run(['__complete', ...words]).then(({ out }) => out.split('\n').slice(0, -1))
  assert.deepEqual(await complete('topic', 'create', '--pa'), ['--partitions'])
  assert.deepEqual(await complete('consume', '--from-beginning', '--from'), [])
  assert.deepEqual(await complete('topic', 'create', '-c', 'a=b', '--conf'), ['--config'])
  assert.deepEqual(await complete('start', '--e'), ['--ephemeral'])
  assert.deepEqual(await complete('topic', 'ls', '-o', ''), ['json', 'table', 'wide', 'yaml'])
  assert.deepEqual(await complete('topic', 'ls', '--output=t'), ['--output=table'])
  assert.deepEqual(await complete('produce', '-z', 'l'), ['lz4'])
  assert.deepEqual(await complete('topic', 'ls', '--command-config', 'cl'), ['client.properties'])
  assert.deepEqual(await complete('start', '--data', 'cl'), [])
  assert.deepEqual(await complete('group', 'reset', 'readers', '-t', 'complete-o'), ['complete-options'])
  assert.deepEqual(await complete('config', 'ls', 'topic', '--all', 'complete-o'), ['complete-options'])
  assert.deepEqual(await complete('consume', '-b', kafka.bootstrapServers, 'complete-o'), ['complete-options'])
  assert.deepEqual(await complete('consume', '-b', 'localhost:1', 'complete-o'), [])
  assert.deepEqual(await complete('consume', 'complete-options', 'complete-o'), [])
  assert.deepEqual(await complete('topic', 'constructor', '--'), [])
})

test('bash completes words that contain : and =', {
  skip: (process.platform === 'win32' || spawnSync('bash', ['--version']).status !== 0) && 'there is no bash'
}, async () => {
  const { out: script } = await run(['completion', 'bash'])
  const reply = (line: string, words: readonly string[]): string => {
    const call = `odradek() { printf '%s\\n' --output=table --output=wide; }; ${script}
      COMP_LINE=${JSON.stringify(line)} COMP_POINT=${line.length} COMP_WORDS=(${words.map((word) => JSON.stringify(word)).join(' ')})
      COMP_CWORD=${words.length - 1}; _odradek; echo "\${COMPREPLY[@]}"`
    const { stdout, stderr } = spawnSync('bash', ['-c', call], {
      encoding: 'utf8',
      env: { ...process.env, LC_ALL: 'C' }
    })
    assert.equal(stderr, '')
    return stdout.trim()
  }
  assert.equal(
    reply('odradek topic ls -b localhost:9092 --output=', [
      'odradek',
      'topic',
      'ls',
      '-b',
      'localhost',
      ':',
      '9092',
      '--output',
      '='
    ]),
    'table wide'
  )
  assert.equal(reply('odradek topic ls --output=ta', ['odradek', 'topic', 'ls', '--output', '=', 'ta']), 'table wide')
})

describe('errors', () => {
  const cases: [string[], RegExp][] = [
    [['topci', 'ls'], /^topci is not a command of odradek: did you mean topic\?/],
    [['topic', 'lst'], /^odradek topic has no lst: did you mean ls\?/],
    [['topic', 'create', 'x', '--partition', '3'], /has no option --partition: did you mean --partitions\?/],
    [['migrate', 'zookeeper', '--exec'], /^odradek migrate zookeeper has no option --exec/],
    [['topic', 'create', 'x', '-p', 'many'], /--partitions must be a whole number of at least 1, not many/],
    [['topic', 'ls', '-o', 'xml'], /--output must be one of table, wide, json, yaml, not xml/],
    [['topic', 'kk'], /^odradek topic has no kk\n/],
    [
      ['topic', '-b', 'localhost:1'],
      /^odradek topic needs a subcommand before -b. Use one of ls, describe, create, add-partitions, replicas, delete, salvage\n/
    ],
    [['topic', 'constructor'], /^odradek topic has no constructor/],
    [['constructor'], /^constructor is not a command of odradek/],
    [['completion', 'constructor'], /^usage: odradek completion/],
    [['topic', 'ls', '('], /^Invalid regular expression/],
    [['group', 'ls', '('], /^Invalid regular expression/],
    [['topic', 'ls', '-X', 'lingr.ms=5'], /^No client has a setting lingr\.ms: did you mean linger\.ms\?/],
    [['consume', 'x', '-g', 'readers', '--offset', '5'], /^--group continues at its committed offsets/],
    [['consume'], /^usage: odradek consume TOPIC/],
    [['consume', 'x', '--from-beginning', '--offset', '5'], /^--from-beginning and --offset cannot be combined/],
    [['config', 'ls', 'user', 'x'], /^user has no settings/],
    [
      ['topic', 'ls', '-X', 'default.api.timeout.ms=500', '-X', 'request.timeout.ms=400', '-b', 'localhost:1'],
      /^No response from localhost:1/
    ]
  ]
  for (const [args, message] of cases)
    test(`odradek ${args.join(' ')} prints advice, without a stack`, async () => {
      const { code, out, err } = await run(args)
      assert.equal(code, 1)
      assert.equal(out, '')
      assert.match(err, message)
      assert.doesNotMatch(err, /\n +at /)
    })
})

test('consume starts at the nearest offset when the given one is deleted or not written yet', async () => {
  await run(['produce', 'trimmed'], { input: '0\n1\n2\n3\n' })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  await client.admin().deleteRecords([{ topic: 'trimmed', partition: 0, beforeOffset: 2 }])
  const from = (offset: string) => run(['consume', 'trimmed', '--offset', offset, '-e', '-o', 'value'])
  assert.deepEqual(await from('0'), { code: 0, out: '2\n3\n', err: 'trimmed-0 has no offset 0: 2 is the nearest\n' })
  assert.deepEqual(await from('9'), { code: 0, out: '', err: 'trimmed-0 has no offset 9: 4 is the nearest\n' })
  assert.deepEqual(await from('-9'), { code: 0, out: '2\n3\n', err: '' })
})

test('produce keeps headers with the same key, and consume prints a timestamp beyond all dates as a number', async () => {
  await run(['topic', 'create', 'nanoseconds', '-c', 'message.timestamp.after.max.ms=9223372036854775807'])
  await run(['produce', 'nanoseconds', '-i', 'json', '-H', 'a=1', '-H', 'a=2'], {
    input: '{"value":"v","timestamp":9000000000000000}'
  })
  assert.equal(
    (await run(['consume', 'nanoseconds', '--from-beginning', '-e', '-f', '%h %d'])).out,
    'a=1,a=2 9000000000000000'
  )
})
