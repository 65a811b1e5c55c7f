// Explains the most common reason why a reachable broker cannot be used: clients cannot reach its advertised.listeners.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'

const CHANNEL = 'odradek:connection:error'

/** Returns a hint for an unreachable address, or undefined if the user specified that address. */
export function advertisedHint(address: string, bootstrapServers: string): string | undefined {
  const plain = (text: string): string => text.trim().replace(/^.*:\/\/|[[\]]/g, '')
  const isGiven = bootstrapServers.split(',').some((one) => plain(one) === plain(address))
  if (isGiven) return undefined
  return `A broker of the cluster advertises ${address} (advertised.listeners), which cannot be reached from here`
}

/** Watches the connections of this process. `hint` describes the last failed one until `stop` is called. */
export function watchAdvertised(bootstrapServers: string): {
  readonly hint: () => string | undefined
  readonly stop: () => void
} {
  let hint: string | undefined
  const onError = (message: unknown): void => {
    hint = advertisedHint((message as { address: string }).address, bootstrapServers) ?? hint
  }
  subscribe(CHANNEL, onError)
  return { hint: () => hint, stop: () => unsubscribe(CHANNEL, onError) }
}
