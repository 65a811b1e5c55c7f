// Loaded into a node's process by `--import`: on SIGUSR2 it writes what is alive into SOAK_FOLDER/PID.json.
import { readdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { queryObjects } from 'node:v8'
import { defaultStorageLimits } from '../../packages/node/storage/src/directory/storage-node.ts'

export interface ProcessSample {
  readonly heapBytes: number
  readonly bufferBytes: number
  readonly openFiles: number
  readonly timers: number
}

// The soak's small records would take hours to fill a tail cache of the default size, which would look like a leak.
defaultStorageLimits.tailCacheBytes = 4 * 1024 * 1024

const Timeout = setTimeout(() => {}).constructor

process.on('SIGUSR2', async () => {
  // This collects the garbage. Buffers are freed a moment after their objects.
  const timers = queryObjects(Timeout, { format: 'count' })
  await setImmediate()

  const { heapUsed, arrayBuffers } = process.memoryUsage()
  const openFiles = readdirSync('/proc/self/fd').length
  const sample: ProcessSample = { heapBytes: heapUsed, bufferBytes: arrayBuffers, openFiles, timers }

  const file = join(process.env.SOAK_FOLDER ?? '.', `${process.pid}.json`)
  writeFileSync(`${file}.tmp`, JSON.stringify(sample))
  renameSync(`${file}.tmp`, file)
})
