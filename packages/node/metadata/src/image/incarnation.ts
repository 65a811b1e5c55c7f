// What a broker's process publishes in its incarnation id: its running kernel, and its fixed durability, if it has one.
// Every controller stores the id unchanged, including those of Apache Kafka, so these facts outlive the process.
//
// Such an id is a UUID of version 8. The two bits after the version are the durability, and the last 8 bytes are the
// kernel's hash, or zeros if the kernel is unknown. The random ids of other brokers have version 4.
import { hash } from 'node:crypto'
import { randomUuid, type Uuid } from '@odradek/base'
import { ExtensionValue } from '@odradek/protocol'
import type { World } from '@odradek/world'
import type { BrokerRegistration } from './cluster.ts'

const VERSION_AT = 6
const KERNEL_AT = 8
/** `by-isr`: a partition syncs unless its in-sync replicas are on two machines. */
const DURABILITIES = ['page-cache', 'sync', 'by-isr'] as const

type Durability = (typeof DURABILITIES)[number]

interface Incarnation {
  readonly kernel?: string | undefined
  readonly durability?: Durability | undefined
}

export function createIncarnationId(
  { random, kernelId }: Pick<World, 'random' | 'kernelId'>,
  durability: Durability = 'by-isr'
): Uuid {
  const id = randomUuid((size) => random.bytes(size))
  const bytes = Buffer.from(id, 'base64url').fill(0, KERNEL_AT)
  bytes[VERSION_AT] =
    (ExtensionValue.INCARNATION_WITH_KERNEL << 4) | (DURABILITIES.indexOf(durability) << 2) | (bytes[VERSION_AT] & 3)
  if (kernelId !== undefined) hash('sha256', kernelId, 'buffer').copy(bytes, KERNEL_AT)
  return bytes.toString('base64url')
}

export function readIncarnation({ incarnationId }: { readonly incarnationId: Uuid }): Incarnation {
  const bytes = Buffer.from(incarnationId, 'base64url')
  if (bytes[VERSION_AT] >> 4 !== ExtensionValue.INCARNATION_WITH_KERNEL) return {}
  const hasKernel = bytes.subarray(KERNEL_AT).some((byte) => byte !== 0)
  return {
    kernel: hasKernel ? bytes.toString('hex', KERNEL_AT) : undefined,
    durability: DURABILITIES[(bytes[VERSION_AT] >> 2) & 3]
  }
}

/** A broker that registers after an unclean stop. */
interface Restart {
  readonly crashed: BrokerRegistration
  readonly incarnationId: Uuid
  /** The registration of a broker, and the one before it if that is known. */
  readonly findRegistrations: (brokerId: number) => readonly (BrokerRegistration | undefined)[]
}

/**
 * Returns a test of whether a partition with these replicas has kept the records that the crashed process had
 * acknowledged. It has if the page cache has survived, or if the replica synced before it acknowledged.
 */
export function keptWritesTest(restart: Restart): (replicas: readonly number[]) => boolean {
  const { crashed, findRegistrations } = restart
  const { kernel, durability } = readIncarnation(crashed)
  const newKernel = readIncarnation(restart).kernel
  if (durability === 'sync' || (kernel !== undefined && kernel === newKernel)) return () => true
  if (durability !== 'by-isr') return () => false

  const listHosts = ({ listeners }: BrokerRegistration) => Array.from(listeners.values(), ({ host }) => host).join()
  const wasOnSameMachine = (brokerId: number): boolean => {
    const [current, previous] = findRegistrations(brokerId)
    if (current === undefined) return false
    const other = readIncarnation(current).kernel
    if (kernel === undefined || other === undefined) return listHosts(current) === listHosts(crashed)
    // After a reboot of the shared machine, the other broker may have registered first.
    return (
      other === kernel || (other === newKernel && previous !== undefined && readIncarnation(previous).kernel === kernel)
    )
  }
  // The ISR has shrunk since the crash, so only the replicas show that no other machine was in it.
  return (replicas) => replicas.every(wasOnSameMachine)
}
