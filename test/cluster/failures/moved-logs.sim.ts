// Logs that move between the disks of a broker. The controller must learn the new directory, or it could not tell a
// missing disk from an empty log.
import assert from 'node:assert/strict'
import { replicaDirectory } from '@odradek/metadata'
import { incident, ORDERS } from '../incident.ts'

const DIRECTORIES = ['/a', '/b', '/c']
const settings = { 'log.dirs': DIRECTORIES.join(), 'replica.alter.log.dirs.io.max.bytes.per.second': '200000' }

incident(
  'a move that resumes after a restart is reported to the controller',
  { brokers: 1, settings },
  async (steps) => {
    await steps.create([[1]])
    for (let count = 0; count < 6; count++) await steps.commit(['k'.repeat(600_000)])
    const directory = () => (steps.replica(1) ?? assert.fail()).log.directory
    const target = directory().path === '/c' ? '/b' : '/c'

    await steps.cluster.sim.complete(steps.server(1).logs.move({ topic: ORDERS, partition: 0 }, target))
    await steps.stop(1)
    await steps.start(1)
    await steps.cluster.sim.advance(2000)
    assert.notEqual(directory().path, target, 'the move is still running')
    await steps.until(() => directory().path === target, 60_000)
    await steps.until(() => replicaDirectory(steps.state(), 1) === directory().directoryId)

    await steps.kill(1)
    await steps.start(1, { 'log.dirs': DIRECTORIES.filter((path) => path !== target).join() })
    await steps.cluster.sim.advance(5000)
    assert.equal(steps.state().leader, -1, 'without its disk, the sole replica must not restart empty')
  }
)
