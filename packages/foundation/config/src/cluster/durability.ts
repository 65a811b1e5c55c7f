// The rule that restore and MirrorMaker share: a new copy of a topic retains, compacts and replicates its records no
// less safely than the original. It compares effective topic settings, wherever their values come from.

type Configs = Readonly<Record<string, string>>
type IsSafe = (values: { original: string; offered: string }) => boolean

const amount = (text: string): number => (Number(text) < 0 ? Infinity : Number(text))
const sortList = (text = ''): string => text.replaceAll(' ', '').split(',').sort().join()
const atLeast: IsSafe = ({ original, offered }) => amount(offered) >= amount(original)
const atMost: IsSafe = ({ original, offered }) => amount(offered) <= amount(original)
const same: IsSafe = ({ original, offered }) => sortList(offered) === sortList(original)

/** The settings that decide whether a record survives. */
const DURABILITY: Readonly<Record<string, IsSafe>> = {
  'min.insync.replicas': atLeast,
  'unclean.leader.election.enable': (values) => values.offered === 'false' || same(values),
  'flush.messages': atMost,
  'flush.ms': atMost,
  'retention.ms': atLeast,
  'retention.bytes': atLeast,
  'message.timestamp.type': same,
  'cleanup.policy': same,
  'delete.retention.ms': atLeast,
  'min.compaction.lag.ms': atLeast,
  'max.compaction.lag.ms': atMost
}

/**
 * Returns the durability settings in `originals` for which at least one of `offers` has a less safe value. An offer is
 * what the copy would get, such as one broker's defaults. If the offers are unknown, every such setting is returned.
 */
export function findWeakenedSettings(originals: Configs, offers: readonly Configs[] | 'unknown'): Configs {
  const isWeakened = ([name, original]: [string, string]): boolean => {
    if (!Object.hasOwn(DURABILITY, name)) return false
    return offers === 'unknown' || offers.some((offer) => !DURABILITY[name]({ original, offered: offer[name] }))
  }
  return Object.fromEntries(Object.entries(originals).filter(isWeakened))
}
