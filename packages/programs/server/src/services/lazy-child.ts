// A service's child process before and after the first connection, which loads the code that starts it.
import type { ConnectionTaker } from './listener.ts'
import type { ServedByChild, Service } from './served-by-child.ts'

interface LazyChild<Options> {
  load(): Promise<ConnectionTaker>
  /** See ServedByChild.update. */
  update(options: Options): void
}

export function lazyChild<Options extends object>(service: Service, first: Options): LazyChild<Options> {
  let options = first
  let served: ServedByChild | undefined
  return {
    async load() {
      served = new (await import('./served-by-child.ts')).ServedByChild(service, options)
      return served
    },
    update(next) {
      options = next
      served?.update(next)
    }
  }
}
