// MirrorMaker's notes in its offsets topic: the ACLs that it has copied, and when a compacted copy was last up to date.
import assert from 'node:assert/strict'
import { VERSION } from '@odradek/base'
import type { AclBinding } from '@odradek/client'
import { MirrorMaker, parseRoutes } from '@odradek/mirror'
import { eventually } from '@odradek/testkit'
import { createNodeWorld } from '@odradek/world/node'
import { archived } from '../archive.ts'
import { startNode, type TestNode } from '../test-node.ts'

const WAIT_MS = 60_000
const OFFSETS_TOPIC = 'mm2-offsets.west.internal'
const config = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS'
}

const allowReading = (resourceName: string, principal: string): AclBinding => ({
  resourceType: 'TOPIC',
  resourceName,
  patternType: 'LITERAL',
  principal,
  host: '*',
  operation: 'READ',
  permission: 'ALLOW'
})

export const mirrorNotes = archived({
  name: 'mirror-notes',
  title: 'a compacted copy continues, and loses only the ACL that was revoked during the upgrade',

  async record() {
    await using west = await startNode({ dataDir: 'west', config })
    await using east = await startNode({ dataDir: 'east', config })
    await west.admin.createTopics([{ name: 'users', configs: { 'cleanup.policy': 'compact' } }])
    await west.admin.createAcls([allowReading('users', 'User:ann')])
    await east.admin.createAcls([allowReading('west.users', 'User:local')])
    await west.producer.send('users', { key: 'a', value: 'before' })

    await withMirror({ west, east }, async () => {
      assert.deepEqual(await readCopy(east), { values: ['before'], readers: ['User:ann', 'User:local'] })
      const keys = (await east.read(OFFSETS_TOPIC)).map(({ key }) => key).join()
      for (const kind of ['acls', 'freshness']) assert.ok(keys.includes(kind), keys)
    })
  },

  async verify() {
    await using west = await startNode({ dataDir: 'west', config })
    await using east = await startNode({ dataDir: 'east', config })
    await west.admin.deleteAcls([allowReading('users', 'User:ann')])
    await west.producer.send('users', { key: 'b', value: 'after' })

    await withMirror({ west, east }, async () =>
      assert.deepEqual(await readCopy(east), { values: ['before', 'after'], readers: ['User:local'] })
    )
  }
})

async function readCopy(east: TestNode) {
  const acls = await east.admin.describeAcls({ resourceType: 'TOPIC', resourceName: 'west.users' })
  assert.ok((await east.admin.listTopics()).has('west.users'))
  const values = (await east.read('west.users')).map(({ value }) => String(value))
  return { values, readers: acls.map(({ principal }) => principal).sort() }
}

/** Runs MirrorMaker until `check` passes. */
async function withMirror({ west, east }: Record<'west' | 'east', TestNode>, check: () => Promise<void>) {
  const [route] = parseRoutes({
    clusters: 'west,east',
    'west.bootstrap.servers': west.broker.bootstrapServers,
    'east.bootstrap.servers': east.broker.bootstrapServers,
    'west->east.enabled': 'true',
    'offset.storage.partitions': '1',
    'offset.flush.interval.ms': '50'
  })
  const maker = new MirrorMaker(createNodeWorld({ logLevel: 'OFF' }), VERSION, [route])
  await using stack = new AsyncDisposableStack()
  stack.defer(() => maker.stop())
  await maker.start()
  await eventually(check, WAIT_MS)
}
