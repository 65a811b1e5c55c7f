// A hold protects the last copy of lost records from pruning.
import assert from 'node:assert/strict'
import { create, scenario, write } from '../support/backup-steps.ts'
import { copyFiles, ONE_NODE } from '../support/rollback.ts'

scenario(
  'a lost topic is held although it is created again between two jobs with --topic',
  async (fixture) => {
    await create(fixture, {}, 'other')
    const goBack = await copyFiles(fixture)
    await create(fixture)
    await write(fixture, 'a=1')
    await fixture.backUp()
    await goBack()

    await fixture.backUp({ topics: ['other'] })
    await create(fixture)
    await fixture.backUp({ topics: ['orders'] })
    assert.deepEqual((await fixture.backUp({ keep: { count: 1 } })).pruned, [2, 3])

    await fixture.delete('orders', 'other')
    await fixture.restore()
    assert.match(fixture.warnings.join(), /may have lost.* --backup 1 --topic orders/)
  },
  ONE_NODE
)
