// The file of the leader epochs has no checksum, and decides which remote segments belong to a log.
import assert from 'node:assert/strict'
import { tieredIncident } from './tiered-incident.ts'

const EPOCHS = '/data/orders-0/leader-epoch-checkpoint'

for (const [field, position] of Object.entries({ number: 0, 'start offset': 2 }))
  tieredIncident(`a leader epoch with a damaged ${field} comes back from the store`, {}, async (steps) => {
    await steps.createTiered([1])
    for (let life = 0; life < 3; life++) {
      await steps.write(25)
      await steps.offloaded(1)
      await steps.stop(1)
      if (life === 2) steps.storage(1).flipBit(EPOCHS, steps.storage(1).peek(EPOCHS).indexOf('2 25') + position)
      await steps.start(1)
    }
    await steps.write(25)
    await steps.offloaded(1)
    await steps.assertServes(1)
    assert.deepEqual(steps.logged(/--give-up/), [])
  })
