// The broker's part of self-healing and load balancing. It measures its replicas and disks for the controller, and
// balances its own disks, one log at a time. Heartbeats drive this class, and it does nothing while both features are
// disabled and no topic grows.
import type { BrokerConfig } from '@odradek/config'
import {
  DISK_DECISIONS_MAX,
  encodeDiskDecisions,
  encodeLoadReport,
  REPORT_INTERVAL_MS,
  REST_MS,
  SHEDDING_MS
} from '@odradek/metadata'
import { type Disk, isOverfilled, planDisks } from '@odradek/placement'
import type { UnknownTaggedField } from '@odradek/protocol'
import type { LogManager } from '@odradek/storage'
import { runInSlices, type World } from '@odradek/world'
import type { Partition } from '../replica/partition.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import { isCordoned } from './cordoned.ts'

interface BrokerLoadsOptions {
  readonly world: World
  readonly config: BrokerConfig
  readonly logs: LogManager
  readonly replicas: ReplicaManager
  isAnyTopicGrowing(): boolean
}

interface Sample {
  readonly atMs: number
  readonly writtenBytes: number
  readonly readBytes: number
  readonly isLeader: boolean
  /** The number of intervals that the rates are averaged over, since the replica's last role change. */
  readonly count: number
  readonly writeRate: number
  readonly readRate: number
}

type LocalDisk = Disk & { readonly path: string; readonly isClosed: boolean }

const LOGGER = 'kafka.log.LogManager'
/** Rates are averaged over the last five minutes. */
const AVERAGED_MAX = 30

export class BrokerLoads {
  readonly #options: BrokerLoadsOptions
  readonly #samples = new WeakMap<Partition, Sample>()
  readonly #movedAtMs = new WeakMap<Partition, number>()
  #measuredAtMs = -Infinity
  #shedAtMs = -Infinity
  readonly #fields: UnknownTaggedField[] = []
  #moving: { readonly partition: Partition; readonly to: string } | undefined
  readonly #decisions: string[] = []
  #isBusy = false
  #isClosed = false

  constructor(options: BrokerLoadsOptions) {
    this.#options = options
  }

  /** The report that has become ready since the last heartbeat. A heartbeat never waits for a disk. */
  takeFields(): UnknownTaggedField[] {
    const { world, config, isAnyTopicGrowing } = this.#options
    const isOn = config.get('odradek.heal.after.ms') >= 0 || config.get('odradek.balance.enable')
    const isDue = world.clock.monotonicMs() - this.#measuredAtMs >= REPORT_INTERVAL_MS
    if (isDue && (isOn || isAnyTopicGrowing())) void this.#review()
    return [...this.#fields.splice(0), ...encodeDiskDecisions(this.#decisions.splice(0))]
  }

  close(): void {
    this.#isClosed = true
  }

  async #review(): Promise<void> {
    const { world, config } = this.#options
    if (this.#isBusy || this.#isClosed) return
    this.#isBusy = true
    try {
      const disks = await this.#readDisks()
      if (world.clock.monotonicMs() - this.#measuredAtMs >= REPORT_INTERVAL_MS) this.#measure(disks)
      if (this.#moving !== undefined) await this.#recheck(this.#moving, disks)
      else if (config.get('odradek.balance.enable') && disks.length > 1) await this.#balance(disks)
    } catch (error) {
      if (!this.#isClosed) world.logger.log('WARN', LOGGER, 'The disks could not be measured or balanced', error)
    }
    this.#isBusy = false
  }

  async #readDisks(): Promise<LocalDisk[]> {
    const { logs, config } = this.#options
    const disks: LocalDisk[] = []
    for (const { path, directoryId: id, isStalled, isWritable } of logs.liveDirectories) {
      const space = isStalled ? undefined : await logs.space(path).catch(() => undefined)
      if (id !== undefined && space !== undefined)
        disks.push({ ...space, id, path, isClosed: !isWritable || isCordoned(config, path) })
    }
    return disks
  }

  #measure(disks: readonly Disk[]): void {
    const { world, config, replicas: local } = this.#options
    this.#measuredAtMs = world.clock.monotonicMs()
    const replicas = Array.from(local.partitions(), (one) => {
      const sample = nextSample(this.#samples.get(one), one, this.#measuredAtMs)
      // A replica that catches up writes faster than its producers.
      if (one.isr.includes(config.nodeId)) this.#samples.set(one, sample)
      else this.#samples.delete(one)
      const { writeRate, readRate } = sample.isLeader && sample.count > 0 ? sample : { writeRate: -1, readRate: -1 }
      return { topicId: one.topicId, partition: one.partition, bytes: one.log.sizeInBytes, writeRate, readRate }
    })
    this.#fields[0] = encodeLoadReport({ disks, replicas })
  }

  async #balance(disks: readonly LocalDisk[]): Promise<void> {
    const { world, config, logs, replicas } = this.#options
    const nowMs = world.clock.monotonicMs()
    const all = [...replicas.partitions()]
    // The controller has reserved space for the copies from other brokers.
    if (logs.futures().length > 0 || all.some((one) => one.isAdding(config.nodeId))) return
    const placed = all.map((one) => ({
      topic: one.topic,
      partition: one.partition,
      bytes: one.log.sizeInBytes,
      writeRate: this.#samples.get(one)?.writeRate,
      disk: one.log.directory.path,
      isPinned: !one.isr.includes(config.nodeId) || nowMs - (this.#movedAtMs.get(one) ?? -Infinity) < REST_MS
    }))
    const isShedding = nowMs - this.#shedAtMs < SHEDDING_MS
    const steps = planDisks(
      placed,
      disks.map((disk) => ({ ...disk, id: disk.path, isShedding, slots: 1 }))
    )
    const [move] = await runInSlices(steps, world.scheduler.slices('healing'))
    const partition = move && replicas.get(move.topic, move.partition)
    if (partition === undefined || this.#isClosed) return
    this.#movedAtMs.set(partition, nowMs)
    await logs.move(move, move.to)
    const cause = move.reason === 'space' ? 'that disk is more than 80% full' : `its disks have unequal ${move.reason}`
    this.#note(`moves ${partition.log.name} to ${move.to} from ${move.from}, because ${cause}`)
    this.#moving = { partition, to: move.to }
    void logs.whenMoved(move).then(() => {
      this.#moving = undefined
      this.#shedAtMs = world.clock.monotonicMs()
      void this.#review()
    })
  }

  async #recheck({ partition, to }: { partition: Partition; to: string }, disks: readonly LocalDisk[]): Promise<void> {
    const { logs } = this.#options
    const { log } = partition
    const copy = logs.futures().find(({ topicPartition: its }) => logs.get(its) === log)
    const disk = disks.find(({ path }) => path === to)
    if (copy === undefined || disk === undefined || this.#isClosed) return
    const bytesLeft = log.sizeInBytes - copy.sizeInBytes
    if (!isOverfilled({ ...disk, freeBytes: disk.freeBytes - bytesLeft }, bytesLeft)) return
    await logs.move(log.topicPartition, log.directory.path)
    this.#note(`gives up the move of ${log.name}, because ${to} has no room for the rest`)
  }

  #note(decision: string): void {
    const { world, config } = this.#options
    world.logger.log('INFO', LOGGER, `Broker ${config.nodeId} ${decision}`)
    if (this.#decisions.length < DISK_DECISIONS_MAX) this.#decisions.push(decision)
  }
}

function nextSample(last: Sample | undefined, partition: Partition, atMs: number): Sample {
  const { writtenBytes, readBytes, isLeader } = partition
  const sample = { atMs, writtenBytes, readBytes, isLeader, count: 0, writeRate: 0, readRate: 0 }
  if (last === undefined || last.isLeader !== isLeader) return sample
  const count = Math.min(last.count + 1, AVERAGED_MAX)
  const average = (rate: number, bytes: number): number => rate + ((bytes * 1000) / (atMs - last.atMs) - rate) / count
  const writeRate = average(last.writeRate, writtenBytes - last.writtenBytes)
  return { ...sample, count, writeRate, readRate: average(last.readRate, readBytes - last.readBytes) }
}
