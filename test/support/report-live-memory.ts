// Loaded into a server's process by `--import`: on SIGUSR2 it collects the garbage and prints the bytes of objects and
// buffers that remain.
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

let collect: (() => void) | undefined

process.on('SIGUSR2', async () => {
  setFlagsFromString('--expose-gc')
  collect ??= runInNewContext('gc') as () => void
  // Buffers are freed a moment after their objects were collected.
  for (let round = 0; round < 2; round++) {
    collect()
    await setImmediate()
  }
  const { heapUsed, external } = process.memoryUsage()
  console.log(`live bytes: ${heapUsed + external}`)
})
