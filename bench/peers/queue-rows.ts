// The rows of the queues, beside BullMQ. The server is measured too, so each build has its own broker.
import { startBroker } from '../../test/support/brokers.ts'
import { alternate, type Figure, type Party, type Round, type Row } from '../rounds.ts'
import { redisVersions, startRedis } from './redis.ts'
import { listParties, startNodeWorker } from './setup.ts'

const LOADS = {
  add: '`add`, one at a time',
  'add-concurrent': '`add` from 50 callers',
  'add-id': 'one job with an id, after concurrent adds',
  'add-group': 'the same with a group',
  'add-delayed': 'the same with a delay',
  work: '`work`, 10 jobs at once',
  plain: 'add in calls of 500, then `work`',
  priority: 'the same with nine priorities'
}

async function startServer(stack: AsyncDisposableStack, party: Party, isSynced: boolean) {
  if (party.package === undefined) {
    const redis = await startRedis(stack, isSynced ? 'always' : 'everysec')
    return { pid: redis.pid, brokers: '', redis }
  }
  const overrides = { 'odradek.durability': isSynced ? 'sync' : 'page-cache' }
  const broker = stack.use(await startBroker({ builtPackage: party.package, overrides }))
  return { pid: broker.pid, brokers: broker.bootstrapServers }
}

export const queueRow = (names: readonly (keyof typeof LOADS)[], { isSynced = false } = {}): Row => ({
  seconds: names.includes('work') ? 55 : 35,
  install: redisVersions,
  async measure(plan, stack) {
    const parties = new Map<string, Round>()
    for (const party of listParties(plan, ['BullMQ'])) {
      const server = await startServer(stack, party, isSynced)
      const worker = stack.use(startNodeWorker('queue.ts', { ...server, party, records: Math.ceil(9000 * plan.scale) }))
      parties.set(party.name, async () => {
        const figures: Figure[] = []
        for (const name of names) {
          const { count, seconds, microseconds, serverMicroseconds } = await worker.measure(name, { server })
          if (isSynced) figures.push(['synced-jobs', LOADS[name], count / Number(seconds)])
          else
            figures.push(
              ['jobs', LOADS[name], microseconds],
              ['jobs-total', LOADS[name], microseconds + serverMicroseconds]
            )
        }
        return figures
      })
    }
    // V8 needs about 30,000 single calls to finish compiling the client and the broker.
    return await alternate(plan, parties, { warmUps: names.includes('work') ? 3 : 10, rounds: 9 })
  }
})
