// The forms of the rule "a reader gets every record that is sent after it first started, and repeats none because time
// has passed". Each form runs with every reader of readers.ts, on a simulated cluster and on a real broker.
import assert from 'node:assert/strict'
import type { Admin, Producer } from '@odradek/client'
import type { World } from '@odradek/world'
import type { Exception, Reader } from './readers.ts'

export interface Site {
  readonly brokers: readonly string[]
  readonly admin: Admin
  readonly producer: Producer
  /** Returns the world of a new process, and a function that kills it if the site can. */
  createProcess(): { readonly world: World; readonly kill?: () => void }
  sleep(ms: number): Promise<void>
  until(isDone: () => unknown): Promise<void>
  skipDays?(days: number): Promise<void>
}

const BOTH = [0, 1]
/** Shorter than the interval of auto-commit. */
const SETTLE_MS = 2000

/** A reader with its own topic and group. The value of a record is a label and its partition. */
export class Scene {
  readonly site: Site
  readonly name: string
  readonly #reader: Reader
  readonly #seen: string[] = []
  #current: { stop(): Promise<unknown>; kill: (() => void) | undefined } | undefined

  constructor(site: Site, reader: Reader, name: string) {
    this.site = site
    this.#reader = reader
    this.name = name
  }

  async create(): Promise<void> {
    const configs = { 'retention.ms': String(90 * 86_400_000) }
    await this.site.admin.createTopics([{ name: this.name, numPartitions: BOTH.length, configs }])
  }

  async send(label: string, partitions = BOTH): Promise<void> {
    await this.site.producer.sendBatch(
      this.name,
      partitions.map((partition) => ({ partition, value: label + partition }))
    )
  }

  start(): void {
    const { world, kill } = this.site.createProcess()
    const { name, site } = this
    const stop = new AbortController()
    const onValue = (value: unknown): void => void this.#seen.push(String(value))
    const running = this.#reader.read({
      world,
      brokers: site.brokers,
      name,
      groupId: `connect-${name}`,
      signal: stop.signal,
      onValue
    })
    this.#current = { kill, stop: () => Promise.all([running, stop.abort()]) }
  }

  /** Starts on a topic with history, and waits until the reader gets records of partition 0. Partition 1 stays quiet. */
  async startAfterHistory(): Promise<void> {
    await this.create()
    await this.send('history')
    await this.site.sleep(10)
    this.start()
    await this.site.until(() => this.#seen.includes('ping0') || this.send('ping', [0]))
    await this.site.sleep(SETTLE_MS)
  }

  async stop(): Promise<void> {
    await this.#current?.stop()
    this.#current = undefined
  }

  kill(): void {
    this.#current?.kill?.()
    this.#current = undefined
  }

  /** Checks that the reader has got these records, each once, and no others. */
  async expect(...values: string[]): Promise<void> {
    const list = () => this.#seen.filter((value) => value !== 'ping0').sort()
    await this.site.until(() => list().length >= values.length).catch(() => {})
    await this.site.sleep(SETTLE_MS)
    assert.deepEqual(list(), values.sort())
  }
}

interface Form {
  readonly play: (scene: Scene) => Promise<void>
  readonly relies?: readonly Exception[]
  readonly needsSimulation?: boolean
}

export const FORMS: Readonly<Record<string, Form>> = {
  'reads a topic that appears later': {
    async play(scene) {
      scene.start()
      await scene.site.sleep(3 * SETTLE_MS)
      await scene.create()
      await scene.send('first')
      await scene.expect('first0', 'first1')
    }
  },
  'reads a partition that is added later': {
    relies: ['added partition'],
    async play(scene) {
      await scene.startAfterHistory()
      await scene.site.admin.createPartitions({ [scene.name]: 3 })
      await scene.send('first', [2])
      await scene.expect('first2')
    }
  },
  'reads a topic that is recreated': {
    async play(scene) {
      await scene.startAfterHistory()
      await scene.site.admin.deleteTopics([scene.name])
      await scene.create()
      await scene.send('first')
      await scene.expect('first0', 'first1')
    }
  },
  'reads what a quiet partition gets during a deployment': {
    relies: ['stored start'],
    async play(scene) {
      await scene.startAfterHistory()
      await scene.stop()
      await scene.send('meanwhile')
      scene.start()
      await scene.expect('meanwhile0', 'meanwhile1')
    }
  },
  'reads what a quiet partition gets after a crash': {
    relies: ['stored start'],
    needsSimulation: true,
    async play(scene) {
      await scene.startAfterHistory()
      scene.kill()
      await scene.send('meanwhile')
      scene.start()
      await scene.expect('meanwhile0', 'meanwhile1')
    }
  },
  'reads a partition that is added during a deployment': {
    relies: ['added partition'],
    async play(scene) {
      await scene.startAfterHistory()
      // The commits of these records replace those of the start offsets.
      await scene.send('before')
      await scene.expect('before0', 'before1')
      await scene.stop()
      await scene.site.admin.createPartitions({ [scene.name]: 3 })
      await scene.send('first', [2])
      scene.start()
      await scene.expect('before0', 'before1', 'first2')
    }
  },
  'reads what retention has left': {
    async play(scene) {
      await scene.startAfterHistory()
      await scene.stop()
      await scene.send('deleted', [0])
      const partition = { topic: scene.name, partition: 0 }
      const [{ offset }] = (await scene.site.admin.listOffsets([{ ...partition, spec: 'latest' }])).values()
      await scene.send('left', [0])
      await scene.site.admin.deleteRecords([{ ...partition, beforeOffset: offset }])
      scene.start()
      await scene.expect('left0')
    }
  },
  'reads each record once if it runs monthly': {
    needsSimulation: true,
    async play(scene) {
      await scene.startAfterHistory()
      const sent: string[] = []
      for (const month of ['may', 'june']) {
        await scene.stop()
        await scene.site.skipDays?.(31)
        await scene.send(month, [0])
        sent.push(`${month}0`)
        scene.start()
        await scene.expect(...sent)
      }
    }
  }
}

export function applies({ relies = [] }: Form, { except = [] }: Reader): boolean {
  return !relies.some((each) => except.includes(each))
}
