import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { FolderStore } from '@odradek/remote/stores'
import { sweepSeeds } from '@odradek/testkit'
import { BackupFixture, FOLDER } from '../support/backup-fixture.ts'

const objects: Record<string, string> = JSON.parse(readFileSync(new URL('version-1.json', import.meta.url), 'utf8'))
const settings = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS'
}

async function restoreStored(fixture: BackupFixture): Promise<void> {
  const store = new FolderStore(fixture.tool.world.disk, { type: 'folder', root: FOLDER, createsRoot: true })
  for (const [key, text] of Object.entries(objects))
    await store.put(key, Buffer.from(text, 'base64'), new AbortController().signal)
  const contents = async (topic: string) =>
    (await fixture.read(topic)).map((row) => `${row.partition}/${row.offset}:${row.value}`)
  const { topics, added } = await fixture.restore()
  assert.deepEqual([topics[0].groups, added], [['billing', 'queue'], { settings: 1, quotas: 1, acls: 1 }])
  assert.deepEqual(await contents('orders'), ['0/1:plain', '0/4:both', '1/2:both'])
  await fixture.restore({ topics: ['orders'], newName: 'first', backup: 1 })
  assert.deepEqual([await contents('first'), await fixture.positions('billing')], [['0/1:plain'], { 'orders-0': 4 }])

  await fixture.run(async ({ archive }) => {
    const [first] = (await archive.list()).finished
    await archive.finish({ ...(await archive.readManifest(first)), number: 3, version: 3 })
  })
  await assert.rejects(fixture.restore(), /Backup 3 has version 3 of the format/)
}

sweepSeeds('a stored backup of version 1 is restored, and a later version is refused', { seeds: 1 }, async (sim) => {
  await sim.complete(restoreStored(await BackupFixture.start(sim, { brokers: 1, settings })))
})
