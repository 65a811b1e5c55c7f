// `odradek exec --host`, with a client in a second network namespace, as in a container.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { configure, createNamespace, enter, missingForHosts } from '@odradek/testkit/hosts'
import { odradek, spawnCommand } from '../support/spawn-command.ts'

const options = { skip: missingForHosts(), timeout: 180_000 }

/** Runs `odradek exec` in one namespace, and returns its addresses and the way into the other. */
async function serve(t: TestContext, args: readonly string[]) {
  const [machine, container] = [await createNamespace(), await createNamespace()]
  t.after(() => Promise.all([machine.close(), container.close()]))
  configure(
    machine,
    `ip link add eth0 type veth peer name eth0 netns ${container.pid}`,
    'ip address add 10.77.0.1/24 dev eth0',
    'ip link set eth0 up'
  )
  configure(container, 'ip address add 10.77.0.2/24 dev eth0', 'ip link set eth0 up')
  // Node lists an interface only when the kernel has noticed its link.
  configure(machine, 'timeout 30 sh -c "until ip link show eth0 | grep -q \'state UP\'; do sleep 0.1; done"')

  const command = ['sh', '-c', 'echo $KAFKA_BOOTSTRAP_SERVERS $SCHEMA_REGISTRY_URL; read end']
  const { nextLine } = spawnCommand(t, [...enter(machine), ...odradek, 'exec', ...args, '--', ...command])
  const [brokers, registry] = (await nextLine()).split(' ')
  return { brokers, registry, inContainer: (...words: string[]) => spawnCommand(t, [...enter(container), ...words]) }
}

const FETCH = 'fetch(process.argv[1]).then((reply) => reply.text(), (error) => error.cause.code).then(console.log)'

for (const args of ['--host 0.0.0.0', '--host 0.0.0.0 --brokers 3', '--host 10.77.0.1']) {
  test(`with ${args}, a container reaches the broker and the registry`, options, async (t) => {
    const { brokers, registry, inContainer } = await serve(t, args.split(' '))
    const producer = inContainer(...odradek, 'produce', 'orders', '--brokers', brokers)
    producer.child.stdin.end('tea\n')
    const { code, errors } = await producer.ended
    assert.equal(code, 0, errors)
    assert.equal(await inContainer(process.execPath, '-e', FETCH, `${registry}/subjects`).nextLine(), '[]')
  })
}

test('without --host, a container reaches neither', options, async (t) => {
  const { brokers, registry, inContainer } = await serve(t, [])
  for (const url of [`http://${brokers}`, registry]) {
    assert.match(url, /^http:\/\/127\.0\.0\.1:/)
    const { nextLine } = inContainer(process.execPath, '-e', FETCH, url.replace('127.0.0.1', '10.77.0.1'))
    assert.equal(await nextLine(), 'ECONNREFUSED')
  }
})
