// Kills a task's process if it uses too much memory or if its worker has exited. The watchdog is a thread, because the
// task may block the event loop.
import { Worker } from 'node:worker_threads'
import { REASON_FD } from './channel.ts'

const CHECK_MS = 50

/** The thread's code is an inline string, because loading a module would double the thread's memory use. */
const SOURCE = `
const { workerPid, memoryBytesMax } = require('node:worker_threads').workerData
const hasWorker = () => {
  try {
    return process.ppid === workerPid && process.kill(workerPid, 0)
  } catch {
    return false
  }
}
setInterval(() => {
  const bytes = process.memoryUsage.rss()
  if (bytes <= memoryBytesMax && hasWorker()) return
  try {
    require('node:fs').writeSync(${REASON_FD}, String(bytes))
  } finally {
    process.kill(process.pid, 'SIGKILL')
  }
}, ${CHECK_MS})`

export function startWatchdog(limits: { readonly workerPid: number; readonly memoryBytesMax: number }): void {
  new Worker(SOURCE, { eval: true, workerData: limits, execArgv: [], env: {} }).unref()
}
