import type { Admin, Consumer, ConsumerOptions, Producer, Queue } from '@odradek/client'
import type { World } from '@odradek/world'
import type { Decoder } from '../records/contents.ts'
import type { ShownSchema } from '../schema-difference.ts'
import type { TaskSlot } from '../tasks/task-slot.ts'
import type { Catalog } from './catalog.ts'
import type { LagWatch } from './lags.ts'
import type { Samples } from './samples.ts'

/** The clients of the cluster that operations work on. */
export interface Clients {
  readonly admin: Admin
  /** Lists all topics with their partitions in one request; it reads no records. */
  readonly metadata: Consumer
  readonly catalog: Catalog
  readonly lags: LagWatch
  readonly task: TaskSlot
  /** A new consumer for each read operation, which closes it. */
  openConsumer(settings?: ConsumerOptions): Consumer
  /** Likewise. It begins at this address, and so may reach another cluster. */
  openAdmin(address: string): Admin
  /** Likewise. It creates nothing in the cluster. */
  openQueue(name: string): Queue
  readonly producer: Producer
  readonly decoder?: Decoder
  /** From JSON to the bytes of the latest schema of a subject; undefined if there is no such subject. */
  readonly findEncoder?: (subject: string, message?: string) => Promise<((text: string) => Buffer) | undefined>
  /** A record of that schema as JSON. */
  readonly findExample?: (subject: string) => Promise<(SchemaVersion & { readonly example: string }) | undefined>
  /** The registry does not get the visitor's login, so it cannot check the visitor's permissions. */
  readonly isRegistryShared?: boolean
  /** The pages about schemas need it. */
  readonly schemaRegistry?: () => Promise<SchemaSource>
  /** The data for the charts of brokers that keep none. */
  readonly samples?: Samples
  /** The REST interface of a Kafka Connect worker; the pages about connectors need it. */
  readonly connectUrl?: string
  /** The name that the visitor has logged in with. */
  readonly user?: string
  readonly world: Pick<World, 'clock' | 'network' | 'timers' | 'scheduler'>
}

export interface SchemaSource {
  subjects(): Promise<string[]>
  versions(subject: string): Promise<number[]>
  getVersion(subject: string, version: number | 'latest'): Promise<SchemaVersion>
  compatibilityLevel(subject: string): Promise<string | undefined>
  setCompatibilityLevel(subject: string, options: { level: string }): Promise<void>
  checkCompatibility(
    subject: string,
    schema: Partial<ShownSchema>,
    options: { version: 'all' }
  ): Promise<{ isCompatible: boolean; messages: readonly string[] }>
  register(subject: string, schema: Partial<ShownSchema>): Promise<number>
  lookup(subject: string, schema: Partial<ShownSchema>): Promise<SchemaVersion>
  deleteSubject(subject: string): Promise<unknown>
  deleteVersion(subject: string, version: number): Promise<void>
}

export interface SchemaVersion extends ShownSchema {
  readonly id: number
  readonly version: number
}

export interface Partition {
  readonly topic: string
  readonly partition: number
}

/** The options of a call whose result a page can do without. */
export const BRIEFLY = { timeoutMs: 5000 }
