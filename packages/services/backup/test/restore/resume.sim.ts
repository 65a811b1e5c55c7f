// An interrupted restore resumes only with the options that it started with.
import assert from 'node:assert/strict'
import { crc32 } from 'node:zlib'
import { restoreMark } from '@odradek/protocol'
import { FOLDER, scenario } from '../support/restore-fixture.ts'

scenario('an interrupted restore does not resume with a different --as-of', {}, async (site) => {
  await site.create('orders')
  await site.write('a')
  await site.backUp()
  const early = site.pause()
  await site.write('b')
  const late = site.pause()
  await site.backUp()
  const copy = { topics: ['orders'], newName: 'copy' }

  await site.interruptEndOfRestore({ ...copy, asOfMs: late })
  await assert.rejects(site.restore({ ...copy, asOfMs: early }), { code: 'BACKUP_REFUSED' })
  await site.restore({ ...copy, asOfMs: late })
})

scenario(
  '--with-deleted resumes a restore of release 0.5, but not one that omits expired records',
  {},
  async (site) => {
    await site.create('orders')
    await site.write('a')
    const asOfMs = site.pause()
    await site.write('b')
    await site.backUp()
    const { clusterId, topics, timeMs } = await site.runJob(
      async ({ archive }) => archive.readManifest((await archive.list()).finished[0]),
      FOLDER
    )
    const { topicId } = topics.find(({ name }) => name === 'orders')!
    const oldSentinel = restoreMark(crc32(`${clusterId} ${topicId} ${timeMs} ${asOfMs} orders`))
    const copy = { topics: ['orders'], newName: 'copy', asOfMs }

    for (const includesDeleted of [false, true]) {
      const newName = `old-${includesDeleted}`
      await site.create(newName, { 'retention.ms': String(oldSentinel) })
      await site.nodes.settle()
      await site.restore({ ...copy, newName, includesDeleted })
      assert.equal(await site.contents(newName), '0:a')
    }

    await site.interruptEndOfRestore(copy)
    await site.assertRefused({ ...copy, includesDeleted: true }, { code: 'TOPIC_EXISTS' })
  }
)
