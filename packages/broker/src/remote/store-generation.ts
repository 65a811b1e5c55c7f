// Ends a broker whose quorum was recovered elsewhere. Two lost voters that return are a majority of their old quorum,
// and may reach no recovered node, but they do reach the store. So a recovered cluster writes its generation there.
import { OdradekError, REMOTE_LOG_METADATA_TOPIC } from '@odradek/base'
import { imageGeneration, type MetadataImage } from '@odradek/metadata'
import type { RemoteServices } from './remote-services.ts'

/**
 * Resolves to false after it has ended this broker. Only a cluster that owns the store writes: the recovery of a clone,
 * as in a drill, must not end the original.
 */
export async function checkGeneration(
  { world, storage, closing }: RemoteServices,
  image: MetadataImage,
  ownsStore: () => Promise<boolean>
): Promise<boolean> {
  const name = `odradek-recovery-${image.topic(REMOTE_LOG_METADATA_TOPIC)?.id}`
  const own = imageGeneration(image)
  // Without s3:ListBucket a missing object is refused like a forbidden one.
  const stored = Number((await storage.readMark(name, closing).catch(() => undefined)) ?? 0)

  if (stored > own) {
    const message =
      `The metadata quorum was recovered without this node, as ${storage.location}/${name} shows. Start the node where ` +
      'it reaches the recovered cluster. Only if that cluster is gone for good, delete that object'
    world.halt(message, new OdradekError('QUORUM_SUPERSEDED', message))
    return false
  }

  if (stored < own && (await ownsStore())) await storage.writeMark(name, String(own), closing)
  return true
}
