// One node of the cluster that chaos.ts runs: its settings come as JSON. With --format it formats a wiped disk first.
// With --zero-copy it serves records from files, and prints how many bytes have gone by sendfile.
import type { BrokerServer } from '@odradek/broker'
import { formatStorage } from '@odradek/metadata'
import { makePrivateFolder, runServer } from '@odradek/server/run-server'
import { createRuntimeMetrics } from '@odradek/world/node'
import { formatNewDirectories } from '../../packages/programs/server/src/format.ts'

const clusterId = 'Y2hhb3MtY2x1c3Rlci0wMQ'
const properties = JSON.parse(process.argv[2]) as Record<string, string>
process.exitCode = await runServer({
  properties,
  overrides: new Map(),
  prepare: async (world, config) => {
    for (const path of config.logDirs) makePrivateFolder(path)
    if (process.argv.includes('--format')) await formatStorage(world, { config, clusterId, ignoreFormatted: true })
    else await formatNewDirectories(world, config, clusterId)
  },
  onStarted: (server) => {
    console.log('started')
    if (process.argv.includes('--zero-copy')) serveFromFiles(server)
  }
})

function serveFromFiles(server: BrokerServer): void {
  const measure = createRuntimeMetrics()
  let reportedBytes = 0
  setInterval(() => {
    // As the load of other logs would.
    for (const { log } of server.replicas.partitions()) if (!log.writer.isPaused) log.tail.clear()
    const { odradek_zero_copy_bytes_total: bytes } = measure()
    if (bytes > reportedBytes) console.log(`sendfile ${bytes - reportedBytes}`)
    reportedBytes = bytes
  }, 500).unref()
}
