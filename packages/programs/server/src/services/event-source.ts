// Where a console reads the metadata log: in its node's directory, or else at the active controller.
import { OdradekError } from '@odradek/base'
import type { Admin, SaslOptions } from '@odradek/client'
import type { HistoryBatch } from '@odradek/operations'
import type { World } from '@odradek/world'
import { controllerSettingsOfAdmin } from '../secure.ts'
import { findLeaderAddress, hasMetadataLog, replayAtController, replayDirectory } from './metadata-log.ts'

export interface EventSource {
  readonly admin: Admin
  readonly settings: Readonly<Record<string, string>>
  readonly world: World
  /** The credentials of a logged-in user. */
  readonly sasl?: SaslOptions
  /** The metadata log directory of the node that serves the console. */
  readonly directory?: string | undefined
}

const ADVICE =
  "A node's built-in console does not need the controller listener. Alternatively, run odradek cluster events with --controller-config FILE."

export async function* replayMetadataLog(source: EventSource): AsyncIterable<HistoryBatch> {
  const { admin, world, sasl, directory } = source
  if (directory !== undefined && hasMetadataLog(directory)) return yield* replayDirectory(directory)

  const quorum = await admin.describeMetadataQuorum()
  const address = findLeaderAddress(quorum)
  if (address === undefined) {
    const message =
      'The cluster does not report the addresses of its controllers: run odradek cluster events with --controller or --dir'
    throw new OdradekError('METADATA_LOG_UNREADABLE', message)
  }

  const { 'bootstrap.servers': _, ...own } = source.settings
  const settings = sasl === undefined ? (controllerSettingsOfAdmin(own) ?? own) : { ...own, sasl }
  yield* replayAtController({ quorum, address, settings, logger: world.logger, world, advice: ADVICE })
}
