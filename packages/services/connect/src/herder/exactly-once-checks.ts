// Checks whether a source supports the exactly-once delivery that its settings request.

import type { SourceConnector } from '../connector.ts'
import type { Settings } from '../settings.ts'
import { ConfigError, caseless } from '../settings.ts'
import { BOUNDARIES } from '../worker/exactly-once-task.ts'

export const SUPPORT = ['disabled', 'preparing', 'enabled'] as const

/** `exactly.once.source.support` of a worker. */
export function exactlyOnceSupport(worker: Settings): (typeof SUPPORT)[number] {
  return caseless(worker, 'exactly.once.source.support', SUPPORT, 'disabled')
}

/** Returns pairs of a setting name and the function that validates it. */
export function checkExactlyOnce(
  connector: SourceConnector,
  settings: Settings,
  worker: Settings
): [string, () => void][] {
  return [
    [
      'exactly.once.support',
      () => {
        const wanted = caseless(settings, 'exactly.once.support', ['requested', 'required'], 'requested')
        if (wanted === 'requested') return
        if (exactlyOnceSupport(worker) !== 'enabled')
          throw new ConfigError('This worker does not have exactly-once source support enabled.')
        if (connector.isExactlyOnce === undefined)
          throw new ConfigError(
            'The connector does not declare whether it continues exactly after its last offset; "requested" starts it without that check.'
          )
        if (!connector.isExactlyOnce(settings))
          throw new ConfigError(
            'The connector does not support exactly-once semantics with the provided configuration.'
          )
      }
    ],
    [
      'transaction.boundary',
      () => {
        const boundary = caseless(settings, 'transaction.boundary', BOUNDARIES, 'poll')
        if (boundary === 'connector' && connector.hasTransactions !== true)
          throw new ConfigError(
            'The connector does not support connector-defined transaction boundaries with these settings. Set transaction.boundary to poll or interval.'
          )
      }
    ]
  ]
}
