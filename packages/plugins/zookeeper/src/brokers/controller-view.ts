// The view of the metadata that the active controller writes to ZooKeeper, for one epoch and one session. Each write
// checks the version of /controller_epoch, so a deposed controller cannot overwrite its successor's view. After any
// failure, the owner creates a new view, which rereads the znodes.
import { OdradekError } from '@odradek/base'
import type { MetadataImage } from '@odradek/metadata'
import { type Change, CreateFlag, ZkError, type ZooKeeperClient } from '../client.ts'
import { listChildren, makePath, mapInBatches, unless } from '../znodes.ts'
import { buildBranches, controllerText, EMPTY_PATHS, MIRRORED_PATHS, type Znodes } from './kafka-znodes.ts'

const CONTROLLER = '/controller'
const EPOCH = '/controller_epoch'
/**
 * ZooKeeper closes the connection on a request of 1 MiB. A batch is sent once it reaches BATCH_BYTES, and its last
 * znode may add up to ZNODE_BYTES_MAX.
 */
const BATCH_BYTES = 64 * 1024
const ZNODE_BYTES_MAX = 900 * 1024
/** The size of a change without its path and data. */
const CHANGE_BYTES = 64
const NONE: Znodes = new Map()

export class ControllerView {
  readonly epoch: number
  readonly #client: ZooKeeperClient
  readonly #fence: Change
  readonly #written = new Map<string, { readonly source?: object; readonly znodes: Znodes }>()
  #image: MetadataImage | undefined

  static async begin(
    client: ZooKeeperClient,
    self: { nodeId: number; epoch: number; electedMs: number }
  ): Promise<ControllerView> {
    const { epoch } = self
    for (const path of [...MIRRORED_PATHS, ...EMPTY_PATHS]) await makePath(client, path)
    await unless(ZkError.nodeExists, client.create(EPOCH, Buffer.from('0')))
    const { data, stat } = await client.getData(EPOCH)
    if (Number(data?.toString()) > epoch)
      throw new OdradekError(
        'ZOOKEEPER_REFUSED',
        `${EPOCH} is ${data}, which is later than the epoch ${epoch} of this controller.`
      )
    const before: Change[] =
      (await client.exists(CONTROLLER)) === undefined ? [] : [{ type: 'delete', path: CONTROLLER }]
    await client.multi([
      { type: 'setData', path: EPOCH, data: Buffer.from(String(epoch)), version: stat.version },
      ...before,
      { type: 'create', path: CONTROLLER, data: Buffer.from(controllerText(self)), flags: CreateFlag.ephemeral }
    ])
    const view = new ControllerView(client, epoch, { type: 'check', path: EPOCH, version: stat.version + 1 })
    for (const folder of MIRRORED_PATHS) {
      const paths = (await listChildren(client, folder)).map((name) => `${folder}/${name}`)
      await mapInBatches(paths, async (path) =>
        view.#written.set(path, { znodes: await readBranch(client, path, new Map()) })
      )
    }
    return view
  }

  private constructor(client: ZooKeeperClient, epoch: number, fence: Change) {
    this.#client = client
    this.epoch = epoch
    this.#fence = fence
  }

  /** False if an operator has deleted /controller, which triggers a rewrite of the view. */
  async isInPlace(): Promise<boolean> {
    return (await this.#client.exists(CONTROLLER)) !== undefined
  }

  /** Writes the znodes that differ from the image. */
  async show(image: MetadataImage): Promise<void> {
    if (image.topicsById === this.#image?.topicsById && image.configResources === this.#image.configResources) return
    let batch: Change[] = []
    let bytes = 0
    for (const change of this.#changesTo(image)) {
      batch.push(change)
      bytes += CHANGE_BYTES + change.path.length + (change.data?.length ?? 0)
      if (bytes < BATCH_BYTES) continue
      await this.#client.multi([this.#fence, ...batch])
      batch = []
      bytes = 0
    }
    if (batch.length > 0) await this.#client.multi([this.#fence, ...batch])
    this.#image = image
  }

  /** Deletes /controller, unless a successor already owns it. */
  async end(): Promise<void> {
    await unless(ZkError.badVersion, this.#client.multi([this.#fence, { type: 'delete', path: CONTROLLER }]))
  }

  *#changesTo(image: MetadataImage): Generator<Change> {
    const branches = buildBranches(image, this.epoch)
    for (const [path, { znodes }] of this.#written) {
      if (branches.has(path)) continue
      this.#written.delete(path)
      yield* difference({ before: znodes, after: NONE })
    }
    for (const [path, { source, znodes }] of branches) {
      const shown = this.#written.get(path)
      if (shown?.source === source) continue
      const after = znodes()
      this.#written.set(path, { source, znodes: after })
      yield* difference({ before: shown?.znodes ?? NONE, after })
    }
  }
}

function* difference({ before, after }: { before: Znodes; after: Znodes }): Generator<Change> {
  for (const path of [...before.keys()].reverse()) {
    if (!after.has(path)) yield { type: 'delete', path }
  }
  for (const [path, text] of after) {
    if (before.get(path) === text) continue
    const data = text === '' || Buffer.byteLength(text) > ZNODE_BYTES_MAX ? null : Buffer.from(text)
    yield { type: before.has(path) ? 'setData' : 'create', path, data }
  }
}

async function readBranch(client: ZooKeeperClient, path: string, znodes: Map<string, string>): Promise<Znodes> {
  const { data, stat } = await client.getData(path)
  znodes.set(path, data?.toString() ?? '')
  if (stat.childCount > 0)
    await mapInBatches(await listChildren(client, path), (name) => readBranch(client, `${path}/${name}`, znodes))
  return znodes
}
