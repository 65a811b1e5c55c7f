// Process metrics, under the names that Node exporters use, and under the JVM and Linux names that Apache Kafka
// dashboards expect.
import { readdirSync, readFileSync } from 'node:fs'
import { monitorEventLoopDelay, PerformanceObserver, performance } from 'node:perf_hooks'
import { getHeapStatistics } from 'node:v8'
import { zeroCopy } from './linux-calls.ts'
import { lowWaterMarks } from './tuning/low-water.ts'

const NANOS_PER_SECOND = 1e9
const LAG_SAMPLE_MS = 20

/**
 * Starts to measure this process. Each call returns the current values; those of the event loop cover the time since
 * the previous call.
 */
export function createRuntimeMetrics(machineShare = 1): () => Record<string, number> {
  // Sampling is half of an idle broker's work, so the brokers on one machine split a single broker's sample rate.
  const resolution = Math.ceil(LAG_SAMPLE_MS / machineShare)
  const addedSeconds = (resolution - LAG_SAMPLE_MS) / 1000
  const delay = monitorEventLoopDelay({ resolution })
  delay.enable()
  const collections = countCollections()
  const heapLimit = heapBytesMax()
  let loop = performance.eventLoopUtilization()
  return () => {
    const { rss, heapTotal, heapUsed, external, arrayBuffers } = process.memoryUsage()
    const { user, system } = process.cpuUsage()
    const seconds = (nanos: number): number =>
      Number.isFinite(nanos) ? Math.max(0, nanos / NANOS_PER_SECOND - addedSeconds) : 0
    const loopNow = performance.eventLoopUtilization()
    const metrics = {
      process_cpu_seconds_total: (user + system) / 1e6,
      process_cpu_user_seconds_total: user / 1e6,
      process_cpu_system_seconds_total: system / 1e6,
      process_resident_memory_bytes: rss,
      nodejs_heap_size_total_bytes: heapTotal,
      nodejs_heap_size_used_bytes: heapUsed,
      nodejs_heap_size_limit_bytes: heapLimit,
      nodejs_external_memory_bytes: external,
      nodejs_array_buffers_bytes: arrayBuffers,
      nodejs_eventloop_utilization: performance.eventLoopUtilization(loopNow, loop).utilization,
      nodejs_eventloop_lag_mean_seconds: seconds(delay.mean),
      nodejs_eventloop_lag_p50_seconds: seconds(delay.percentile(50)),
      nodejs_eventloop_lag_p99_seconds: seconds(delay.percentile(99)),
      nodejs_eventloop_lag_max_seconds: seconds(delay.max),
      jvm_memory_bytes_used: heapUsed + external,
      jvm_memory_used_bytes: heapUsed + external,
      // The used bytes include external memory, so the maximum does too: their ratio is 1 when the heap is full.
      jvm_memory_bytes_max: heapLimit + external,
      jvm_memory_max_bytes: heapLimit + external,
      jvm_gc_collection_seconds_count: collections.count,
      jvm_gc_collection_seconds_sum: collections.ms / 1000,
      odradek_zero_copy_bytes_total: zeroCopy.sentBytes,
      odradek_socket_tuning_wait_seconds_total: lowWaterMarks.waitedMs / 1000,
      ...linuxMetrics()
    }
    delay.reset()
    loop = loopNow
    return metrics
  }
}

/**
 * A process runs out of memory when its old generation is full. V8's limit adds up to 192 MB for the young generation
 * whatever --max-old-space-size is, so a small heap would never look full.
 */
function heapBytesMax(): number {
  const flags = [process.env.NODE_OPTIONS, ...process.execArgv].join(' ')
  const megabytes = Number([...flags.matchAll(/--max.old.space.size=(\d+)/g)].at(-1)?.[1])
  const { heap_size_limit: limit } = getHeapStatistics()
  return megabytes > 0 ? Math.min(megabytes * 2 ** 20, limit) : limit
}

function countCollections(): { readonly count: number; readonly ms: number } {
  const counts = { count: 0, ms: 0 }
  const observer = new PerformanceObserver((list) => {
    for (const { duration } of list.getEntries()) {
      counts.count++
      counts.ms += duration
    }
  })
  observer.observe({ entryTypes: ['gc'] })
  return counts
}

/** Other systems have no /proc, and some containers forbid parts of it: those metrics are omitted. */
function linuxMetrics(): Record<string, number> {
  try {
    const io = readFileSync('/proc/self/io', 'latin1')
    // Foreign text: Linux.
    const filesMax = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1]
    return {
      process_open_fds: readdirSync('/proc/self/fd').length,
      ...(filesMax === undefined ? {} : { process_max_fds: Number(filesMax) }),
      jvm_threads_current: readdirSync('/proc/self/task').length,
      ...Object.fromEntries(
        io
          .matchAll(/^(rchar|wchar|syscr|syscw|read_bytes|write_bytes|cancelled_write_bytes): (\d+)/gm)
          .map(([, field, value]) => [`kafka_server_kafkaserver_linux_disk_${field}`, Number(value)])
      )
    }
  } catch {
    return {}
  }
}
