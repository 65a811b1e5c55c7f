// Before this broker is unfenced, reports replicas that have lost committed records although their directory still
// exists. Such a replica is assigned to a directory id that no broker has, and then back to its real directory. The
// controller treats this as a replaced disk: the replica is not eligible, and becomes leader only after its log has
// been compared with the logs of all other replicas.
import { OdradekError, type Uuid } from '@odradek/base'
import type { MetadataNode } from '@odradek/metadata'
import { AssignReplicasToDirsRequest, ErrorCode, errorByCode } from '@odradek/protocol'
import type { LostRecords } from '@odradek/storage'
import type { World } from '@odradek/world'
import { byDirectory } from './directory-assignments.ts'

export const DIRECTORY_DAMAGED: Uuid = 'OdradekDamagedReplicaA'

const LOGGER = 'kafka.log.LogManager'
const RETRY_MS = 500
const ATTEMPTS_MAX = 120
const TIMEOUT_MS = 5_000
const NAMED_MAX = 10

interface Reporter {
  readonly world: World
  readonly metadata: Pick<MetadataNode, 'call' | 'image' | 'whenCaughtUp'>
  readonly nodeId: number
  readonly brokerEpoch: number
  readonly startup: { throwIfCancelled(): void }
}

/** Rejects if the controller does not accept the report. The next startup then detects the same losses again. */
export async function reportLostReplicas(reporter: Reporter, lost: readonly LostRecords[]): Promise<void> {
  const { world, metadata } = reporter
  const more = lost.length > NAMED_MAX ? ` and ${lost.length - NAMED_MAX} more` : ''
  const names = `${lost
    .slice(0, NAMED_MAX)
    .map(({ name }) => name)
    .join(', ')}${more}`
  if (!metadata.image.metadataVersion.dirAssignment) {
    const risk = 'The controller cannot be notified before metadata.version 3.7, and may elect them'
    world.logger.log('ERROR', LOGGER, `The replicas of ${names} here have lost committed records. ${risk}`)
    return
  }
  await assign(
    reporter,
    lost.map((replica) => ({ ...replica, directoryId: DIRECTORY_DAMAGED }))
  )
  await assign(reporter, lost)
  await metadata.whenCaughtUp(TIMEOUT_MS)
  const next =
    'They will copy the records from another replica, and will not become leader while another replica may have more records'
  world.logger.log('WARN', LOGGER, `The replicas of ${names} here have lost committed records. ${next}`)
}

async function assign(reporter: Reporter, replicas: readonly LostRecords[]): Promise<void> {
  const { world, metadata, nodeId, brokerEpoch, startup } = reporter
  const directories = byDirectory(replicas)
  const request = AssignReplicasToDirsRequest.create({ brokerId: nodeId, brokerEpoch, directories })
  for (let attempt = 1; ; attempt++) {
    const { errorCode } = await metadata.call('assignReplicasToDirs', request, TIMEOUT_MS)
    startup.throwIfCancelled()
    if (errorCode === ErrorCode.NONE) return
    const { name, retriable } = errorByCode(errorCode)
    if (!retriable || attempt === ATTEMPTS_MAX)
      throw new OdradekError(
        'REGISTRATION_FAILED',
        `The controller did not accept the report of replicas that have lost records: ${name}. Start the broker again when a controller is active`
      )
    await new Promise<void>((resolve) => world.timers.schedule(RETRY_MS, resolve))
  }
}
