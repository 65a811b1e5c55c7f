import type { BrokerConfig } from '@odradek/config'

/** Returns whether `cordoned.log.dirs` excludes this directory of `log.dirs` from new logs. */
export function isCordoned(config: BrokerConfig, path: string): boolean {
  return config.get('cordoned.log.dirs').some((cordoned) => cordoned === '*' || cordoned === path)
}
