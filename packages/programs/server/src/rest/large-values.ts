// Encodes large Avro, Protobuf and JSON Schema values in a worker thread, because the encoders cannot be interrupted.
// The thread starts on demand, runs one job at a time, and exits when idle. It never keeps the process alive.
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { SerialQueue } from '@odradek/base'
import type { EncodingJob, EncodingResult } from '@odradek/rest-server'
import { programPath } from '../services/supervisor.ts'

const IDLE_MS = 10_000

const jobs = new SerialQueue()
let worker: Worker | undefined
let idleTimer: NodeJS.Timeout | undefined
let isUnavailable = false

/** Resolves to undefined where the thread cannot run, as in a bundled program or without permission for threads. */
export function encodeInThread(job: EncodingJob): Promise<EncodingResult | undefined> {
  return jobs.run(async () => {
    if (isUnavailable) return undefined
    clearTimeout(idleTimer)
    try {
      worker ??= new Worker(programPath('rest/encoder-thread'), { execArgv: ['--disable-warning=ExperimentalWarning'] })
      worker.postMessage(job)
      const [result] = await once(worker, 'message')
      worker.unref()
      idleTimer = setTimeout(stopThread, IDLE_MS).unref()
      return result
    } catch (error) {
      stopThread()
      if ((error as NodeJS.ErrnoException).code === 'ERR_WORKER_OUT_OF_MEMORY')
        return { error: 'encoding it needs too much memory' }
      isUnavailable = true
      return undefined
    }
  })
}

function stopThread(): void {
  void worker?.terminate()
  worker = undefined
}
