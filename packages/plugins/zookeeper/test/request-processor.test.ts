// The processor without sockets and log: nothing is committed, so each response shows the transaction that it waits
// for.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { type AclEntry, digestIdentity, isAllowed, normalizeAcl, OPEN_ACL, writeAcl } from '../src/acl.ts'
import { ClientConnection } from '../src/client-connection.ts'
import { CreateFlag, EventType, OpCode, Permission, ZkError } from '../src/codes.ts'
import { DataTree } from '../src/data-tree.ts'
import { JuteReader, JuteWriter } from '../src/jute.ts'
import { type Client, type ProcessorOptions, RequestProcessor } from '../src/request-processor.ts'
import { SessionTracker } from '../src/session-tracker.ts'
import { WATCH_KINDS } from '../src/watch-table.ts'

type Request = readonly [opCode: number, write: (writer: JuteWriter) => unknown]

const everyone = (permissions: number): AclEntry[] => [{ permissions, scheme: 'world', id: 'anyone' }]
const create = (path: string, acl = OPEN_ACL, flags: number = CreateFlag.persistent): Request => [
  OpCode.create,
  (writer) => {
    writeAcl(writer.text(path).buffer(null), acl)
    writer.int32(flags)
  }
]
const remove = (path: string, version = -1): Request => [OpCode.delete, (writer) => writer.text(path).int32(version)]
const setData = (path: string, bytes = 1, version = -1): Request => [
  OpCode.setData,
  (writer) => writer.text(path).buffer(Buffer.alloc(bytes)).int32(version)
]
const setAcl = (path: string, acl: readonly AclEntry[], version = -1): Request => [
  OpCode.setAcl,
  (writer) => {
    writeAcl(writer.text(path), acl)
    writer.int32(version)
  }
]
const getData = (path: string, watch = false): Request => [OpCode.getData, (writer) => writer.text(path).bool(watch)]
const addAuth = (credentials: string): Request => [
  OpCode.auth,
  (writer) => writer.int32(0).text('digest').text(credentials)
]
const multi = (parts: readonly Request[], opCode: number = OpCode.multi): Request => [
  opCode,
  (writer) => {
    for (const [type, write] of parts) write(writer.int32(type).bool(false).int32(-1))
    writer.int32(-1).bool(true).int32(-1)
  }
]

function setUp(options: Partial<ProcessorOptions> = {}) {
  const { tree = new DataTree() } = options
  const aborted: string[] = []
  const logged: number[] = []
  const processor = new RequestProcessor({
    tree,
    now: () => 1,
    append: ({ zxid }) => logged.push(zxid),
    committedZxid: () => 0,
    hasExtendedTypes: false,
    superDigest: digestIdentity('root:secret').id,
    ...options
  })
  const connect = (address = '10.1.2.3') => {
    const sent: { error: number; afterZxid: number; frame: Buffer }[] = []
    const client: Client = {
      sessionId: processor.createSession(1_000, Buffer.alloc(16)),
      address,
      identities: [{ scheme: 'ip', id: address }],
      send: (frame, afterZxid) => sent.push({ error: new JuteReader(frame, 16).int32(), afterZxid, frame }),
      finish() {},
      abort: () => aborted.push(address)
    }
    const ask = ([opCode, write]: Request) => {
      const writer = new JuteWriter().int32(1).int32(opCode)
      write(writer)
      processor.process(client, writer.take())
      return sent[sent.length - 1]
    }
    return { client, sent, ask, errors: (...requests: Request[]) => requests.map((request) => ask(request).error) }
  }
  return { tree, logged, aborted, processor, connect, ...connect() }
}

test('responses and events wait for the transactions that they reveal', () => {
  const { ask, connect, tree, logged } = setUp()
  const watcher = connect()
  for (const request of [create('/a'), multi([create('/b'), setData('/a')]), setAcl('/a', everyone(3)), remove('/b')]) {
    const before = tree.lastZxid
    assert.deepEqual(ask(request).afterZxid, before + 1)
    assert.deepEqual(logged.at(-1), before + 1)
    assert.equal(watcher.ask(getData(request[0] === OpCode.delete ? '/b' : '/a')).afterZxid, before + 1)
  }
  assert.equal(ask(create('/a')).afterZxid, tree.lastZxid)
  watcher.ask(getData('/a', true))
  const count = watcher.sent.length
  ask(setData('/a'))
  assert.equal(watcher.ask(multi([getData('/a')], OpCode.multiRead)).afterZxid, tree.lastZxid)
  ask(setData('/a'))
  assert.deepEqual(
    watcher.sent.slice(count).map(({ afterZxid }) => afterZxid),
    [tree.lastZxid - 1, tree.lastZxid - 1]
  )
})

test('each operation needs its own permission', () => {
  const operations = {
    read: getData('/a'),
    write: setData('/a'),
    create: create('/a/new'),
    delete: remove('/a/old'),
    admin: setAcl('/a', OPEN_ACL)
  }
  for (const [name, request] of Object.entries(operations)) {
    const permission = Permission[name as keyof typeof operations]
    for (const [granted, error] of [
      [permission, ZkError.ok],
      [Permission.all & ~permission, ZkError.noAuth]
    ]) {
      const { errors } = setUp()
      assert.deepEqual(
        errors(create('/a'), create('/a/old'), setAcl('/a', everyone(granted)), request),
        [0, 0, 0, error],
        name
      )
    }
  }
})

test('an ip entry covers its network, a digest its password, and only the super digest everything', () => {
  const covers = (id: string) =>
    isAllowed([{ permissions: 1, scheme: 'ip', id }], 1, [{ scheme: 'ip', id: '10.1.2.3' }])
  assert.deepEqual(['10.0.0.0/8', '10.1.2.3', '10.1.3.0/24', '10.1.2.4', '11.0.0.0/8'].map(covers), [
    true,
    true,
    false,
    false,
    false
  ])
  const { errors, connect } = setUp()
  const own = [{ permissions: 31, scheme: 'auth', id: '' }]
  assert.deepEqual(errors(create('/a', own), addAuth('alice:1'), create('/a', own), getData('/a')), [
    ZkError.invalidAcl,
    0,
    0,
    0
  ])
  for (const [credentials, error] of [
    ['alice:2', ZkError.noAuth],
    ['root:wrong', ZkError.noAuth],
    ['root:secret', 0]
  ] as const)
    assert.deepEqual(connect().errors(addAuth(credentials), getData('/a')), [0, error])
})

test('a client that may not read or administer a znode sees neither its changes nor its password hashes', () => {
  const { ask, connect } = setUp()
  const other = connect()
  const alice = digestIdentity('alice:1')
  ask(create('/a', [...everyone(Permission.read), { ...alice, permissions: Permission.all }]))
  assert.ok(!other.ask([OpCode.getAcl, (writer) => writer.text('/a')]).frame.includes(alice.id))
  other.ask(getData('/a', true))
  for (const request of [addAuth('alice:1'), setAcl('/a', [{ ...alice, permissions: Permission.all }]), setData('/a')])
    assert.equal(ask(request).error, 0)
  assert.equal(other.sent.length, 2)
})

test('versions, children, ephemeral znodes and sequence numbers are checked, also within a multi', () => {
  const { errors, ask, tree, processor, client } = setUp()
  assert.deepEqual(errors(create('/a'), setData('/a', 1, 0), setData('/a', 1, 0), remove('/a', 0)), [
    0,
    0,
    ZkError.badVersion,
    ZkError.badVersion
  ])
  const sequential = create('/a/n', OPEN_ACL, CreateFlag.persistentSequential)
  errors(multi([sequential, sequential]), remove('/a/n0000000000'), sequential)
  assert.deepEqual([...(tree.nodes.get('/a')?.children ?? [])], ['n0000000001', 'n0000000002'])
  assert.deepEqual(
    errors(remove('/a'), create('/e', OPEN_ACL, CreateFlag.ephemeral), create('/e/x'), create('/a/..')),
    [ZkError.notEmpty, 0, ZkError.noChildrenForEphemerals, ZkError.badArguments]
  )
  ask(multi([create('/b'), setData('/a', 1, 1), setData('/a', 1, 1)]))
  processor.closeSession(client.sessionId)
  assert.deepEqual([tree.nodes.has('/b'), tree.nodes.has('/e')], [false, false])
})

test('a multi is refused before it builds a large response or checks too many entries', () => {
  const { errors, ask, tree } = setUp({ multiReadBytesMax: 10_000 })
  const wide = Array.from({ length: 250 }, (_, index) => ({ permissions: 31, scheme: 'ip', id: `11.0.0.${index}` }))
  errors(create('/big'), setData('/big', 3_000), create('/wide', [...everyone(31), ...wide]))
  const reads = (path: string, count: number) => multi(Array(count).fill(getData(path)), OpCode.multiRead)
  assert.deepEqual(errors(reads('/big', 3), reads('/big', 400), reads('/big', 1)), [0, ZkError.marshallingError, 0])
  const before = tree.lastZxid
  assert.deepEqual(ask(multi(Array(400).fill(setData('/wide')))).error, ZkError.marshallingError)
  assert.deepEqual(tree.lastZxid, before)
})

test('ACLs, identities, paths and the tree have limits', () => {
  const users = Array.from({ length: 30 }, (_, index) => digestIdentity(`user${index}:x`))
  const auth = (length: number) => Array.from({ length }, (_, permissions) => ({ permissions, scheme: 'auth', id: '' }))
  assert.equal((normalizeAcl(auth(8), users) as AclEntry[]).length, 240)
  assert.deepEqual(normalizeAcl(auth(9), users), ZkError.invalidAcl)
  assert.deepEqual(normalizeAcl([...everyone(1), ...everyone(1)], []), everyone(1))
  const { errors, tree } = setUp({ treeBytesMax: 10_000 })
  assert.equal(
    errors(...Array.from({ length: 40 }, (_, index) => addAuth(`user${index}:x`))).indexOf(ZkError.authFailed),
    31
  )
  assert.deepEqual(errors(create(`/${'x'.repeat(5_000)}`), create('/x'.repeat(129))), [
    ZkError.badArguments,
    ZkError.badArguments
  ])
  const empty = tree.memoryBytes
  assert.deepEqual(
    errors(
      create('/a', everyone(15)),
      setData('/a', 9_000),
      create('/b'),
      setData('/a', 9_001),
      setData('/a', 9_000),
      remove('/a')
    ),
    [0, 0, ZkError.quotaExceeded, ZkError.quotaExceeded, 0, 0]
  )
  assert.equal(tree.memoryBytes, empty)
})

/** Creates znodes of about 1 KB until one is refused. */
function fill({ ask }: Pick<ReturnType<typeof setUp>, 'ask'>, prefix: string): number {
  const acl = [...everyone(31), { permissions: 1, scheme: 'digest', id: `${'u'.repeat(300)}:x` }]
  let count = 0
  while (count < 1_000 && ask(create(`${prefix}${count}`, acl, CreateFlag.ephemeral)).error === ZkError.ok) count++
  return count
}

test('an address that fills the tree leaves room for others, even after a restart, and gets its share back', () => {
  const treeBytesMax = 200_000
  const first = setUp({ treeBytesMax })
  const count = fill(first, '/a')
  assert.equal(Math.round((first.tree.memoryBytes / treeBytesMax) * 20), 15)
  assert.deepEqual(first.errors(create('/own'), setData('/a0')), [ZkError.quotaExceeded, ZkError.quotaExceeded])
  assert.deepEqual(first.connect('10.0.0.9').errors(create('/other'), remove('/other')), [0, 0])
  first.processor.closeSession(first.client.sessionId)
  assert.equal(fill(first.connect(), '/b'), count)
  const restarted = setUp({ treeBytesMax, tree: first.tree })
  assert.ok(fill(restarted, '/c') > 0)
  assert.deepEqual(restarted.connect('10.0.0.9').errors(create('/other')), [0])
  const smaller = setUp({ treeBytesMax: 1_000, tree: first.tree })
  assert.deepEqual(smaller.errors(getData('/b0'), create('/more'), remove('/b0')), [0, ZkError.quotaExceeded, 0])
})

test('longer ids in an ACL are growth', () => {
  const acl = (length: number) => [...everyone(31), { permissions: 1, scheme: 'digest', id: `${'u'.repeat(length)}:x` }]
  const { errors } = setUp({ treeBytesMax: 10_000 })
  assert.deepEqual(errors(create('/a', acl(5)), setData('/a', 9_000), setAcl('/a', acl(6)), setAcl('/a', acl(4))), [
    0,
    0,
    ZkError.quotaExceeded,
    0
  ])
})

test('watchers cannot multiply the work of a multi: those of the address with too many events are closed', () => {
  const { errors, connect, processor, aborted } = setUp()
  const [many, few] = [Array.from({ length: 300 }, () => connect('10.0.0.6')), connect('10.0.0.7')]
  errors(create('/a'))
  for (const { client } of [...many, few]) processor.watches.add('recursive', '/', client)
  assert.deepEqual(errors(multi(Array(50).fill(setData('/a')))), [0])
  assert.deepEqual(aborted, [])
  assert.equal(many[299].sent.length, 50)
  assert.deepEqual(errors(multi(Array(400).fill(setData('/a')))), [0])
  assert.deepEqual(aborted, Array(300).fill('10.0.0.6'))
  assert.equal(few.sent.length, 450)
  assert.equal(
    many.reduce((sum, { sent }) => sum + sent.length - 50, 0),
    25_000
  )
})

/** The events among the frames, as `type path`. */
function readEvents(sent: readonly { frame: Buffer }[]): string[] {
  const events = sent.filter(({ frame }) => frame.readInt32BE(4) === -1)
  return events.map(({ frame }) => `${frame.readInt32BE(20)} ${new JuteReader(frame, 28).path()}`)
}

test('every read of a private znode is refused and sets no watch, and whoAmI shows no password hash', () => {
  const { ask, errors, connect, processor } = setUp()
  errors(addAuth('alice:1'), create('/a', [{ permissions: 31, scheme: 'auth', id: '' }]))
  const other = connect()
  const { exists, getChildren, getChildren2, getAcl, getAllChildrenNumber } = OpCode
  for (const opCode of [exists, OpCode.getData, getChildren, getChildren2, getAcl, getAllChildrenNumber])
    assert.deepEqual(other.errors([opCode, (writer) => writer.text('/a').bool(true)]), [ZkError.noAuth], `${opCode}`)
  assert.equal(processor.watches.count, 0)
  const { id } = digestIdentity('alice:1')
  const { frame } = ask([OpCode.whoAmI, () => {}])
  assert.deepEqual([frame.includes('alice'), frame.includes(id)], [true, false])
  assert.ok(ask([getAcl, (writer) => writer.text('/a')]).frame.includes(id))
  assert.equal(isAllowed([{ permissions: 1, scheme: 'digest', id: '::1' }], 1, [{ scheme: 'ip', id: '::1' }]), false)
})

test('a client that reconnects gets the events that it has missed, and keeps its other watches', () => {
  const { errors, connect, tree } = setUp()
  errors(create('/changed'), create('/gone'), create('/parent'), create('/same'))
  const sinceZxid = tree.lastZxid
  errors(setData('/changed'), remove('/gone'), create('/parent/child'), create('/new'))
  const lists = [
    ['/changed', '/gone', '/same'],
    ['/new', '/later'],
    ['/parent', '/gone', '/same'],
    ['/new'],
    ['/parent']
  ]
  const { ask, sent } = connect()
  ask([
    OpCode.setWatches2,
    (writer) => {
      writer.int64(sinceZxid)
      for (const paths of lists) writer.list(paths, (path) => writer.text(path))
    }
  ])
  const { created, deleted, dataChanged: data, childrenChanged: children } = EventType
  assert.equal(
    readEvents(sent.splice(0)).join(),
    `${data} /changed,${deleted} /gone,${created} /new,${children} /parent,${deleted} /gone`
  )
  errors(setData('/same'), create('/later'), create('/same/child'), setData('/new'), setData('/parent/child'))
  assert.equal(
    readEvents(sent).join(),
    `${data} /same,${created} /later,${children} /same,${data} /new,${data} /parent/child`
  )
})

test('a watch of children fires once, and a check of a watch does not remove it', () => {
  const { errors, sent } = setUp()
  const watch = (opCode: number): Request => [opCode, (writer) => writer.text('/').int32(1)]
  const list: Request = [OpCode.getChildren, (writer) => writer.text('/').bool(true)]
  errors(list, watch(OpCode.checkWatches), create('/a'), create('/b'), list, watch(OpCode.removeWatches), create('/c'))
  assert.deepEqual(readEvents(sent), [`${EventType.childrenChanged} /`])
})

test('invalid ACLs, flags and paths change nothing', () => {
  const { errors, tree } = setUp()
  errors(create('/a'))
  const before = tree.lastZxid
  const ids = { world: 'somebody', digest: 'no-hash', ip: '10.0.0.0/33', sasl: 'alice' }
  const acls = [...Object.entries(ids), ['ip', '10.0.0.256']].map(([scheme, id]) => [{ permissions: 31, scheme, id }])
  for (const acl of [[], ...acls])
    assert.deepEqual(errors(create('/b', acl), setAcl('/a', acl)), [ZkError.invalidAcl, ZkError.invalidAcl])
  for (const request of [
    create('/b', OPEN_ACL, -1),
    create('/b', OPEN_ACL, 7),
    create('b'),
    remove('/zookeeper/quota')
  ])
    assert.deepEqual(errors(request), [ZkError.badArguments])
  assert.deepEqual(errors(create('/b', OPEN_ACL, CreateFlag.ttl), multi([setAcl('/a', everyone(1))])), [
    ZkError.unimplemented,
    ZkError.marshallingError
  ])
  assert.equal(tree.lastZxid, before)
})

test('a suspended server extends the sessions by its pause, because their requests are still unread', () => {
  let [nowMs, check] = [0, (): void => {}]
  const expired: number[] = []
  const clock = new SessionTracker({
    monotonicMs: () => nowMs,
    schedule(_, callback) {
      check = callback
      return { cancel() {} }
    },
    onExpired: (sessionId) => expired.push(sessionId),
    tickMs: 100
  })
  clock.begin(1, 1000)
  nowMs = 500
  clock.touch(1)
  nowMs = 60_000
  check()
  assert.deepEqual(expired, [])
  nowMs = 60_500
  check()
  assert.deepEqual(expired, [1])
})

test('a connection sends in order what is committed, ends after that, and closes a client that does not read', () => {
  const events: string[] = []
  const socket = {
    bufferedBytes: 0,
    setHandlers() {},
    write: (frames: Buffer[]) => events.push(...frames.map(String)) > 0,
    end: () => events.push('end')
  }
  const owner = {
    ...{ committedZxid: 1, monotonicMs: () => 0, flushSoon() {}, await() {}, onSend() {} },
    onBroken: () => events.push('broken')
  }
  const open = () => new ClientConnection(partial(socket), partial(owner), '10.1.2.3')
  const connection = open()
  for (const [at, afterZxid] of [1, 2, 0, 3].entries()) connection.send(Buffer.from('abcd'[at]), afterZxid)
  connection.finish()
  connection.send(Buffer.from('late'), 0)
  const steps = [1, 2, 3].map((zxid) => {
    const hasMore = connection.onCommitted(zxid)
    connection.flush()
    return `${events.splice(0)} ${hasMore}`
  })
  assert.deepEqual(steps, ['a true', 'b,c true', 'd,end false'])
  socket.bufferedBytes = 64 * 1024 * 1024
  open().send(Buffer.from('event'), 0)
  assert.deepEqual(events, ['broken'])
})

test('the end of a session takes its remaining ephemeral znodes, and not one that another session has created again', () => {
  const { errors, connect, processor, client, tree } = setUp()
  const ephemeral = (name: string) => create(`/${name}`, OPEN_ACL, CreateFlag.ephemeral)
  errors(...[...'abc'].map(ephemeral))
  connect().errors(remove('/a'), ephemeral('a'), [999, () => {}])
  processor.closeSession(client.sessionId)
  assert.deepEqual(
    [...'abc'].filter((name) => tree.nodes.has(`/${name}`)),
    ['a']
  )
})

test('data and ACL have their own versions', () => {
  const { errors } = setUp()
  errors(create('/a'), setData('/a'), setData('/a'))
  const { badVersion } = ZkError
  assert.deepEqual(
    errors(...[2, 0, 0].map((version) => setAcl('/a', OPEN_ACL, version)), remove('/a', 1), remove('/a', 2)),
    [badVersion, 0, badVersion, badVersion, 0]
  )
})

test('a part of a multi sees the ACL, kind and children that earlier parts have left, and a failure names its part', () => {
  const rows: [Request[], number][] = [
    [[create('/b', everyone(Permission.read)), create('/b/c')], ZkError.noAuth],
    [[create('/b', OPEN_ACL, CreateFlag.ephemeral), setData('/b'), create('/b/c')], ZkError.noChildrenForEphemerals],
    [[setData('/a'), remove('/a')], ZkError.notEmpty],
    [[create('/a/y'), remove('/a/x'), remove('/a')], ZkError.notEmpty],
    [[remove('/a/x'), remove('/a'), setData('/a')], ZkError.noNode]
  ]
  const { ask, errors, logged } = setUp()
  errors(create('/a'), create('/a/x'))
  for (const [parts, error] of rows) {
    const expected = new JuteWriter()
    for (const code of [...parts.slice(1).map(() => 0), error, ZkError.runtimeInconsistency])
      expected.int32(-1).bool(false).int32(code).int32(code)
    assert.deepEqual(ask(multi([...parts, create('/z')])).frame.subarray(20, -9), expected.take())
  }
  assert.deepEqual(logged, [1, 2, 3])
})

test('each read waits for the creation or deletion of a child', () => {
  const { ask, tree } = setUp()
  ask(create('/a'))
  const { exists, getChildren, getChildren2, getAcl, getAllChildrenNumber, getEphemerals, sync } = OpCode
  for (const request of [create('/a/b', OPEN_ACL, CreateFlag.ephemeral), remove('/a/b')]) {
    ask(request)
    for (const opCode of [exists, getChildren, getChildren2, getAcl, getAllChildrenNumber, getEphemerals, sync])
      assert.equal(ask([opCode, (writer) => writer.text('/a').bool(false)]).afterZxid, tree.lastZxid, `${opCode}`)
    assert.equal(ask(multi([getData('/a'), getData('/zookeeper')], OpCode.multiRead)).afterZxid, tree.lastZxid)
  }
})

test('a time to live counts from the last change, and ends with its znode', () => {
  let nowMs = 0
  const { errors, processor, tree } = setUp({ hasExtendedTypes: true, now: () => nowMs })
  for (const name of 'abc')
    errors([
      OpCode.createTtl,
      (writer) => {
        create(`/${name}`, OPEN_ACL, CreateFlag.ttl)[1](writer)
        writer.int64(100)
      }
    ])
  nowMs = 50
  errors(setData('/a'), remove('/b'), create('/b'))
  nowMs = 101
  processor.deleteExpiredZnodes()
  assert.deepEqual(
    [...'abc'].filter((name) => tree.nodes.has(`/${name}`)),
    ['a', 'b']
  )
})

test('each kind of watch gets its own events, for all its watchers', () => {
  const { created, deleted, dataChanged, childrenChanged } = EventType
  const { errors, connect, processor } = setUp()
  for (const [request, type, expected] of [
    [create('/a'), created, 'data persistent recursive'],
    [setData('/a'), dataChanged, 'data persistent recursive'],
    [create('/a/b'), childrenChanged, 'children persistent'],
    [remove('/a/b'), childrenChanged, 'children persistent'],
    [remove('/a'), deleted, 'data children persistent recursive']
  ] as const) {
    const watchers = [...WATCH_KINDS, ...WATCH_KINDS].map((kind) => ({ kind, ...connect() }))
    for (const { kind, client } of watchers) processor.watches.add(kind, '/a', client)
    errors(request)
    assert.equal(
      watchers
        .filter(({ sent }) => readEvents(sent).includes(`${type} /a`))
        .map(({ kind }) => kind)
        .join(' '),
      `${expected} ${expected}`
    )
    for (const { client } of watchers) processor.watches.removeAll(client)
    assert.equal(processor.watches.pathCount, 0)
    assert.equal(processor.watches.sizeInBytes, 0)
  }
})

test('repeated credentials count once', () => {
  const { errors, client } = setUp()
  errors(addAuth('alice:1'), addAuth('bob:1'), addAuth('alice:1'))
  assert.equal(client.identities.length, 3)
})

test('the deletion and the version of a private znode stay hidden under a public parent', () => {
  const { errors, sent, processor, client } = setUp()
  processor.watches.add('persistent', '/a', client)
  const check: Request = [OpCode.check, (writer) => writer.text('/a').int32(0)]
  assert.deepEqual(errors(create('/a', everyone(Permission.all & ~Permission.read)), check, remove('/a')), [
    0,
    ZkError.noAuth,
    0
  ])
  assert.deepEqual(readEvents(sent), [])
})

test('the end of a session takes its sequential znodes, and neither its response nor a missed event comes before its commit', () => {
  const { ask, connect, tree } = setUp()
  const other = connect()
  ask(create('/a'))
  ask(create('/a/', OPEN_ACL, CreateFlag.ephemeralSequential))
  assert.equal(ask([OpCode.closeSession, () => {}]).afterZxid, 5)
  other.ask([OpCode.setWatches, (writer) => writer.int64(4).int32(1).text('/a/0000000000').int32(0).int32(0)])
  assert.deepEqual(readEvents(other.sent), [`${EventType.deleted} /a/0000000000`])
  assert.equal(other.sent[0].afterZxid, 5)
  other.ask(setData('/a'))
  assertFields(tree.nodes.get('/a'), { createdZxid: 3, childrenZxid: 5, modifiedZxid: 6 })
})

test('a later service with an empty tree gives out other session ids', () => {
  assert.ok(setUp({ now: () => 2 }).client.sessionId > setUp().connect().client.sessionId)
})
