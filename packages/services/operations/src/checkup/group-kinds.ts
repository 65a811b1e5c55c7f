// Tells the kinds of groups apart that a checkup treats differently.
import type { GroupListing } from '@odradek/client'

/** Clients with manual assignment only store offsets. */
export const subscribes = ({ protocol, type = 'classic', isSimpleConsumerGroup }: GroupListing): boolean =>
  (type !== 'classic' || protocol === 'consumer') && !isSimpleConsumerGroup

/** Console consumers leave unused groups behind. */
export const isConsoleConsumer = (groupId: string): boolean => /^console-(consumer-\d+|share-consumer)$/.test(groupId)
