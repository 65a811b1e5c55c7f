// A service with a bystander in its thread. Each message of the parent is answered with the bystander's longest wait
// since the last one, in CPU time of that thread.
import type { TestContext } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { partial } from '@odradek/testkit/partial'
import { startService } from './support.ts'

const { server, connect } = await startService(partial<TestContext>({ after() {} }))
const client = await connect()

function cpuMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

let waitMs = 0
let sinceMs = cpuMs()

process.on('message', () => {
  process.send?.(Math.max(waitMs, cpuMs() - sinceMs))
  waitMs = 0
})
process.on('disconnect', () => process.exit(0))
await client.create('/bystander', Buffer.alloc(1))
process.send?.(server.port)
for (;;) {
  for (const step of [() => client.setData('/bystander', Buffer.alloc(1)), () => setTimeout(10)]) {
    sinceMs = cpuMs()
    await step()
    waitMs = Math.max(waitMs, cpuMs() - sinceMs)
  }
}
