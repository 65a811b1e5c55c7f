// The data of a release. `node packages/plugins/zookeeper/test/release-data.ts > FILE`, in a checkout of the release, records a
// fixture.
import type { TestContext } from 'node:test'
import { gzipSync } from 'node:zlib'
import type { Disk } from '@odradek/world'
import { CreateFlag } from '../src/client.ts'
import type { ZooKeeperServer } from '../src/index.ts'
import { startService, until } from './support.ts'

export const PROPERTIES = { snapCount: '20', extendedTypesEnabled: 'true' }

/** Every field of every znode and session, as JSON. */
export function describeTree({ log: { tree } }: ZooKeeperServer): unknown {
  const nodes = Array.from(tree.nodes, ([path, { data, children, capturedBy: _, ...rest }]) => [
    path,
    { ...rest, data: data?.toString('hex') ?? null, children: [...(children ?? [])].sort() }
  ])
  const sessions = Array.from(tree.sessions, ([id, { timeoutMs, password }]) => [
    id,
    [timeoutMs, password.toString('hex')]
  ])
  return { lastZxid: tree.lastZxid, nodes: Object.fromEntries(nodes), sessions: Object.fromEntries(sessions) }
}

async function readFiles(disk: Disk, folder: string): Promise<Record<string, string>> {
  const files: Record<string, string> = {}
  for (const name of await disk.readdir(folder)) {
    const path = `${folder}/${name}`
    if ((await disk.stat(path)).isDirectory) Object.assign(files, await readFiles(disk, path))
    else files[path] = gzipSync(await disk.readFile(path)).toString('base64')
  }
  return files
}

async function record(): Promise<object> {
  const { server, disk, connect } = await startService({ after() {} } as unknown as TestContext, {
    properties: PROPERTIES
  })
  const client = await connect()
  await client.addAuth('digest', 'alice:secret')
  // The first round ends up in a snapshot, the second only in the log.
  for (const root of ['/old', '/new']) {
    await client.create(root, Buffer.from('grüße'))
    await client.create(`${root}/own`, Buffer.alloc(0), { acl: [{ permissions: 31, scheme: 'auth', id: '' }] })
    await client.create(`${root}/ephemeral`, null, { flags: CreateFlag.ephemeral })
    await client.create(`${root}/n`, null, { flags: CreateFlag.persistentSequential })
    await client.create(`${root}/gone`, null)
    await client.delete(`${root}/gone`)
    await client.setAcl(`${root}/own`, [{ permissions: 3, scheme: 'ip', id: '10.0.0.0/8' }])
    for (let count = root === '/old' ? 14 : 1; count > 0; count--) await client.setData(root, Buffer.of(count))
  }
  await until(() => server.committedZxid === server.log.tree.lastZxid, 'all is committed')
  const tree = describeTree(server)
  client.abandon()
  await server.stop()
  return { tree, files: await readFiles(disk, '/data') }
}

if (process.argv[1] === import.meta.filename) console.log(JSON.stringify(await record()))
