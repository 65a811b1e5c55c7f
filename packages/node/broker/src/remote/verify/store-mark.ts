// Distinguishes a cluster from its clones. A restored or cloned cluster has the same ids and lists the same remote
// segments, but must not delete them. At each startup, a broker therefore writes a new "mark", a random ownership
// token, to the store and to its log directory. A copy of that directory is older, and finds a mark that it never
// wrote.
//
// A snapshot of a running broker has the current mark, and replaces it. The running broker then writes a new mark, so a
// replaced mark grants permission to delete only after it has survived a probation period.
//
// A copy of a stopped broker also has the current mark, and differs only in its "home": its host, path or inode. So
// does a broker that has moved. Both count as clones until an operator confirms the move by deleting the mark.
//
// A broker with a new disk cannot detect a clone by itself. It relies on its "elders": the brokers that it has known
// since its first startup.
import { OdradekError, REMOTE_LOG_METADATA_TOPIC, randomUuid, type Uuid } from '@odradek/base'
import { imageGeneration, type MetadataImage } from '@odradek/metadata'
import { META_PROPERTIES, REMOTE_MARKS_FILE, SharedRun } from '@odradek/storage'
import { sleep, systemErrorCode } from '@odradek/world'
import type { RemoteServices } from '../remote-services.ts'

const UNKNOWN = '?'
/**
 * Old marks are remembered, because the correct store keeps an older mark while the broker is started with a mistyped
 * store.
 */
const MARKS_MAX = 256
/** A running broker reads its mark once in each task interval. */
const PROBATION_INTERVALS = 2.5
const HOME = 'home '
/** Up to 0.11, a broker that had moved saved its new home, and this line. */
const MOVED = 'moved '
const ELDERS = 'elders '
/** A disk timeout, because this directory may hang while the others work. */
const DISK_MS_MAX = 5_000

export interface MarkHooks {
  onVanished(): void
  /** The other registered brokers. */
  peerIds(): readonly number[]
  /** True if a running broker reports that the cluster is a clone. Undefined while a broker cannot answer that. */
  isBesideClone(): Promise<boolean | undefined>
}

export class StoreMark {
  /** The mark in the store at the last check. */
  seen: string | undefined
  isCloned = false
  readonly #services: RemoteServices
  readonly #topicId: Uuid
  readonly #hooks: MarkHooks
  readonly #checks = new SharedRun(() => this.#check())
  #ownMarks: string[] | undefined
  #claim: { readonly mark: string; readonly validFromMs: number } | undefined
  /** Failed writes repeat their mark, so that they do not push the earlier ones out of the file. */
  #unwritten: string | undefined
  #isOwner = false
  #home = ''
  /** The saved lines that show that this broker has moved. They stay in the file until the mark is replaced. */
  #movedLines: (string | undefined)[] | undefined
  /** Undefined once the cluster has been proven not to be a clone. */
  #elderIds: Set<number> | undefined
  #savedEldersLine: string | undefined

  /**
   * The topic id of `__remote_log_metadata` identifies the cluster, because unrelated clusters often share a cluster id
   * that was copied from an example.
   */
  constructor(services: RemoteServices, topicId: Uuid, hooks: MarkHooks) {
    this.#services = services
    this.#topicId = topicId
    this.#hooks = hooks
  }

  /** True if this broker owned the mark at the last check. */
  get isOwner(): boolean {
    return this.#isOwner && this.seen === this.#claim?.mark
  }

  get unwritten(): string | undefined {
    return this.#unwritten
  }

  /** Until the cluster is proven not to be a clone, these brokers are consulted, even after they are unregistered. */
  get elderIds(): number[] {
    return [...(this.#elderIds ?? [])]
  }

  /** Resolves to false while the disk fails, so that the elders are unknown. */
  async loadElders(): Promise<boolean> {
    if (this.#ownMarks === undefined) await this.#checks.run()
    return this.#ownMarks !== undefined
  }

  addElders(ids: readonly number[]): void {
    for (const id of ids) {
      if (id !== this.#services.config.nodeId) this.#elderIds?.add(id)
    }
  }

  forgetElders(): void {
    this.#elderIds = undefined
  }

  /** Resolves to whether this broker may delete objects. */
  async renew(): Promise<boolean> {
    await this.#checks.run()
    return this.isOwner
  }

  /** For a cluster that has nothing in the store. */
  async remove(): Promise<void> {
    const { storage, config, closing } = this.#services
    await this.#checks.run()
    if (!this.isCloned) await storage.writeMark(this.objectName(config.nodeId), undefined, closing)
    this.seen = undefined
    this.isCloned = false
  }

  read(nodeId: number): Promise<string | undefined> {
    const { storage, closing } = this.#services
    return storage.readMark(this.objectName(nodeId), closing)
  }

  objectName(nodeId: number | '*'): string {
    return `odradek-owner-${this.#topicId}-${nodeId}`
  }

  async #check(): Promise<void> {
    const { world, config } = this.#services
    this.#ownMarks ??= await this.#load()
    const own = this.#ownMarks
    this.addElders(this.#hooks.peerIds())
    if (own?.length && this.#eldersLine !== this.#savedEldersLine) await this.#save(own)

    const checkedMs = world.clock.monotonicMs()
    // Without s3:ListBucket, a missing object returns the same error as a forbidden one.
    const found = await this.read(config.nodeId).catch((error: unknown) => {
      if (own?.length !== 0) throw error
      return UNKNOWN
    })
    if (found === undefined && this.seen !== undefined) this.#hooks.onVanished()
    this.seen = found === UNKNOWN ? undefined : found
    if (own === undefined) return
    // A new disk has no marks to compare, and an owner that has been running all along is not a clone.
    const isForeign = found !== undefined && own.length > 0 && !own.includes(found)
    const hasMoved = found !== undefined && this.#movedLines !== undefined
    this.isCloned = (isForeign || hasMoved) && !this.#isOwner
    if (this.#claim !== undefined && found === this.#claim.mark) this.#isOwner = checkedMs >= this.#claim.validFromMs
    else if (this.isCloned) return
    else if (own.length === 0 && this.seen !== undefined) await this.#takeOver()
    else await this.#replace(own, found === undefined)
  }

  /** Handles a new disk that has found a mark: either the previous disk's mark or, in a clone, the original's mark. */
  async #takeOver(): Promise<void> {
    const isBesideClone = await this.#hooks.isBesideClone()
    // Save a mark that is never written to the store, so that this disk counts as a clone, like the disk that it
    // replaces.
    if (isBesideClone) this.isCloned = await this.#save([this.#createMark()])
    else if (isBesideClone === false) await this.#replace([], false)
  }

  #createMark(): string {
    return randomUuid((size) => this.#services.world.random.bytes(size))
  }

  async #replace(own: readonly string[], isUncontested: boolean): Promise<void> {
    const { world, config, storage, closing } = this.#services
    this.#movedLines = undefined
    this.#unwritten ??= this.#createMark()
    const mark = this.#unwritten
    const marks = [...new Set([...own, mark])].slice(-MARKS_MAX)
    // In either order a crash between the two writes leaves a file that is empty or has the mark of the store.
    if (own.length > 0 && !(await this.#save(marks))) return
    await storage.writeMark(this.objectName(config.nodeId), mark, closing)
    if (own.length === 0) await this.#save(marks)
    const probationMs = isUncontested ? 0 : PROBATION_INTERVALS * config.get('remote.log.manager.task.interval.ms')
    this.#claim = { mark, validFromMs: world.clock.monotonicMs() + probationMs }
    this.#ownMarks = marks
    this.#unwritten = undefined
    this.#isOwner = isUncontested
    this.seen = mark
  }

  /** Returns undefined while the disk fails. Copying continues, because it is what frees a full disk. */
  async #load(): Promise<string[] | undefined> {
    const { world, config } = this.#services
    try {
      const { inode } = await this.#inTime(world.disk.stat(`${config.logDirs[0]}/${META_PROPERTIES}`))
      const host = config.advertisedListeners.find(
        ({ listenerName }) => listenerName === config.interBrokerListenerName
      )?.host
      this.#home = HOME + JSON.stringify([host || (await world.network.machine?.())?.name, config.logDirs[0], inode])
      const [topicId, ...lines] = String(await this.#inTime(world.disk.readFile(this.#path))).split('\n')
      if (topicId !== this.#topicId) return this.#beginAsNew()
      const [home, moved, elders] = [HOME, MOVED, ELDERS].map((start) => lines.find((line) => line.startsWith(start)))
      if (moved !== undefined || (home !== undefined && home !== this.#home)) this.#movedLines = [home, moved]
      if (elders !== undefined) this.#elderIds = new Set(elders.match(/\d+/g)?.map(Number))
      this.#savedEldersLine = elders
      return lines.filter((line) => line !== home && line !== moved && line !== elders)
    } catch (error) {
      return systemErrorCode(error) === 'ENOENT' ? this.#beginAsNew() : this.#warn(error)
    }
  }

  #beginAsNew(): string[] {
    this.#elderIds = new Set()
    return []
  }

  get #eldersLine(): string | undefined {
    return this.#elderIds && ELDERS + this.elderIds.join()
  }

  async #save(marks: string[]): Promise<boolean> {
    const elders = this.#eldersLine
    const lines = [this.#topicId, ...(this.#movedLines ?? [this.#home]), elders, ...marks]
    const bytes = Buffer.from(lines.filter((line) => line !== undefined).join('\n'))
    try {
      await this.#inTime(this.#services.world.disk.writeFileAtomic(this.#path, bytes))
      this.#ownMarks = marks
      this.#savedEldersLine = elders
      return true
    } catch (error) {
      this.#warn(error)
      return false
    }
  }

  get #path(): string {
    return `${this.#services.config.logDirs[0]}/${REMOTE_MARKS_FILE}`
  }

  #inTime<T>(work: Promise<T>): Promise<T> {
    const { world, closing } = this.#services
    return Promise.race([work, sleep(world, DISK_MS_MAX, closing).then(() => Promise.reject(new Error('it hangs')))])
  }

  #warn(error: unknown): undefined {
    const { log, closing } = this.#services
    closing.throwIfAborted()
    log.log('WARN', 'mark', `No remote segment is deleted while ${this.#path} cannot be used: ${error}`)
  }
}

/**
 * Halts a broker whose quorum was recovered elsewhere, and then resolves to false. Lost voters that return may not
 * reach any recovered node, but they do reach the store. Only a cluster that owns the store writes its generation
 * there, because recovering a clone must not halt the original.
 */
export async function checkGeneration(
  { world, storage, closing }: RemoteServices,
  image: MetadataImage,
  ownsStore: () => Promise<boolean>
): Promise<boolean> {
  const name = `odradek-recovery-${image.topic(REMOTE_LOG_METADATA_TOPIC)?.id}`
  const own = imageGeneration(image)
  // Without s3:ListBucket, a missing object returns the same error as a forbidden one.
  const stored = Number((await storage.readMark(name, closing).catch(() => undefined)) ?? 0)

  if (stored > own) {
    const message =
      `The metadata quorum was recovered without this node, as ${storage.location}/${name} shows. Start the node where ` +
      'it reaches the recovered cluster. Only if that cluster is permanently lost, delete that object'
    world.halt(message, new OdradekError('QUORUM_SUPERSEDED', message))
    return false
  }

  if (stored < own && (await ownsStore())) await storage.writeMark(name, String(own), closing)
  return true
}
