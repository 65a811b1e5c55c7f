// A standby cluster that has taken over, with the failover marker in MirrorMaker's offsets topic.
import assert from 'node:assert/strict'
import { VERSION } from '@odradek/base'
import { failOver, MirrorMaker, parseRoutes } from '@odradek/mirror'
import { assertFields } from '@odradek/testkit/assert-fields'
import { createNodeWorld } from '@odradek/world/node'
import { archived } from './archive.ts'
import { readJson, writeJson } from './format.ts'
import { startNode, type TestNode } from './test-node.ts'

export const failovers = archived({
  name: 'failovers',
  title: 'a flow that was taken over does not start again',

  async record() {
    await using west = await startNode({})
    await using east = await startNode({ dataDir: 'data' })
    await east.admin.createTopics([{ name: 'mm2-offsets.west.internal', configs: { 'cleanup.policy': 'compact' } }])
    const { takenOverAt } = await failOver(createNodeWorld(), createRoute({ west, east }).settings)
    writeJson('time.json', takenOverAt)
  },

  async verify() {
    await using west = await startNode({})
    await using east = await startNode({ dataDir: 'data' })
    const world = createNodeWorld()
    const route = createRoute({ west, east })
    const report = await failOver(world, route.settings, { isDryRun: true })
    assertFields(report, { isRepeated: true, takenOverAt: readJson<string>('time.json') })

    const maker = new MirrorMaker(world, VERSION, [route])
    await assert.rejects(maker.start(), /took over in a failover/).finally(() => maker.stop())
  }
})

function createRoute({ west, east }: Record<'west' | 'east', TestNode>) {
  const [route] = parseRoutes({
    clusters: 'west,east',
    'west.bootstrap.servers': west.broker.bootstrapServers,
    'east.bootstrap.servers': east.broker.bootstrapServers,
    'west->east.enabled': 'true'
  })
  return route
}
