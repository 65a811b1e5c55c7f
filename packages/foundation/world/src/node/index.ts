// The implementation for the real machine: only this folder uses node:fs, node:net, timers and clocks.

import { systemMessage } from '../disk-error.ts'
import type { Kerberos } from '../kerberos.ts'
import { MemoryDisk, type MemoryDiskOptions } from '../memory/memory-disk.ts'
import type { Clock, Disk, Logger, LogLevel, Timers, World } from '../ports.ts'
import {
  nodeClock,
  nodeRandom,
  nodeScheduler,
  nodeTimers,
  nodeTurnBudget,
  realClock,
  realTimers,
  realTurnBudget
} from './clock.ts'
import { createNodeDisk } from './disk.ts'
import { environmentProperties } from './java-properties.ts'
import type { KerberosProcess } from './kerberos/kerberos-process.ts'
import { readKernelId } from './kernel.ts'
import { createNodeLogger } from './logger.ts'
import type { LoopWatch } from './loop-watch.ts'
import { createNodeNetwork } from './network.ts'
import { NodeCodecThreads } from './threads/codec-threads.ts'
import { NodeHeartbeatThread } from './threads/heartbeat-thread.ts'

export type { MemoryDisk, MemoryDiskOptions } from '../memory/memory-disk.ts'
export { threadCpuMs } from './clock.ts'
export { makeFolder } from './disk.ts'
export { type ConnectionTaker, listenLazily } from './lazy-listener.ts'
export { createNodeLogger, type LoggerLevels, type NodeLoggerOptions } from './logger.ts'
export { LoopWatch } from './loop-watch.ts'
export { isServiceConnection } from './network.ts'
export { createNodeProviderSources } from './provider-sources.ts'
export { realNextTick } from './real-time.ts'
export { createRuntimeMetrics } from './runtime-metrics.ts'
export { atApplicationStop, atNextSignal, nextSignal, signalStop } from './signals.ts'
export { TestClock } from './test-clock.ts'

/** The file systems of the machine, for tests and commands that need no whole world. */
export const nodeDisk: Disk = createNodeDisk()

const codecThreads = new NodeCodecThreads()
// A process that has forbidden threads gets no warning about them.
const heartbeatThread = process.permission?.has('worker') === false ? undefined : new NodeHeartbeatThread()

let kerberosProcess: Promise<KerberosProcess> | undefined
const kerberos: Kerberos = async (name, ...values): Promise<never> => {
  kerberosProcess ??= import('./kerberos/kerberos-process.ts').then((module) => new module.KerberosProcess())
  return (await kerberosProcess).call(name, values) as never
}

export interface NodeWorldOptions {
  /** Default: Kafka's layout on standard output. */
  logger?: Logger
  /** The level of the default logger. Default `INFO`. */
  logLevel?: LogLevel | 'OFF'
  /** A disk for disposable data, such as `createMemoryDisk()`. Default: the file systems of the machine. */
  disk?: Disk
  /** Reads and writes certificates, keys and the audit log on the real file system, regardless of `disk`. */
  usesMachineFiles?: boolean
  /**
   * Enables zero copy on the default disk. It uses node:ffi, which would print a warning in a program that embeds a
   * broker.
   */
  zeroCopy?: boolean
  /** Gives accepted sockets low-water marks, and large send buffers for zero copy. It uses node:ffi too. */
  tunesSockets?: boolean
  /**
   * With a watch, the default disk runs operations on the event loop only while the node is busy, and a watchdog thread
   * reports a hung operation on standard output.
   */
  createDiskWatch?(logger: Logger): LoopWatch
  /** Default: the machine's time. */
  clock?: Clock & Timers
  /** Keeps the default clock running under a test's fake timers, for the services of an embedded broker. */
  ignoresFakeTimers?: boolean
  /** The world of a built-in service's clients. An embedded broker exempts their connections from injected faults. */
  isService?: boolean
  /**
   * Called after the halt was logged. Default: the process exits with code 1. An embedding program passes its own
   * function.
   */
  onHalt?(reason: string, error?: unknown): void
}

export function createNodeWorld(options: NodeWorldOptions = {}): World {
  const logger = options.logger ?? createNodeLogger({ level: options.logLevel })
  const onHalt = options.onHalt ?? (() => process.exit(1))
  const watch = options.createDiskWatch?.(logger)
  return {
    clock: options.clock ?? (options.ignoresFakeTimers ? realClock : nodeClock),
    timers: options.clock ?? (options.ignoresFakeTimers ? realTimers : nodeTimers),
    scheduler: nodeScheduler,
    turnBudget: options.ignoresFakeTimers ? realTurnBudget : nodeTurnBudget,
    random: nodeRandom,
    disk: options.disk ?? createNodeDisk(logger, { zeroCopy: options.zeroCopy, watch }),
    machineDisk: options.usesMachineFiles === true ? createNodeDisk() : undefined,
    hasDisposableData: options.disk !== undefined,
    kernelId: readKernelId(),
    network: createNodeNetwork(logger, { isService: options.isService, tunesSockets: options.tunesSockets }),
    codecThreads,
    kerberos,
    kerberosPrincipal: environmentProperties(process.env).get('sun.security.krb5.principal'),
    // The heartbeat thread only supports the real clock.
    heartbeatThread: options.clock === undefined ? heartbeatThread : undefined,
    logger,
    halt(reason, error) {
      const message = systemMessage(error)
      // Foreign text: the runtime's error may already contain the message of its cause.
      const text = message === undefined || reason.includes(message) ? reason : `${reason}: ${message}`
      logger.log('FATAL', 'kafka.server.KafkaServer', `Halting: ${text}`, message === undefined ? error : undefined)
      onHalt(reason, error)
    }
  }
}

/**
 * Returns node:tls options for the trust store in KAFKA_OPTS, if any, for libraries that open their own connections.
 */
export async function processTrust(): Promise<{ ca: string[]; allowPartialTrustChain: true } | undefined> {
  const authorities = (await import('./tls/process-trust.ts')).processAuthorities()
  return authorities && { ca: [...authorities], allowPartialTrustChain: true }
}

/** A disk in memory without faults, bounded by `maxBytes`; several nodes may share one as they may share a real one. */
export function createMemoryDisk(options: MemoryDiskOptions = {}, now = nodeClock.now): MemoryDisk {
  return new MemoryDisk({ ...options, now })
}
export { interfaceAddresses } from './dns.ts'
export { plainAddress } from './socket.ts'
