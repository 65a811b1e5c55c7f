// The few functions of Node's modules that work in a browser tab. The build lets all others throw an error that names them.
import { Cron } from 'croner'
import { RE2JS } from 're2js'

export const randomFillSync = (buffer) => crypto.getRandomValues(buffer)
export const randomBytes = (size) => randomFillSync(Buffer.alloc(size))
export const randomInt = (bound) => Math.floor(Math.random() * bound)
export const { setImmediate, setTimeout, clearTimeout, performance } = globalThis
export const channel = () => ({ hasSubscribers: false })
export const inspect = { custom: Symbol('inspect') }
export const createRequire = () => (name) => {
  if (name === 'croner') return { Cron }
  if (name !== 're2js') throw new Error(`${name} is not available in a browser tab`)
  return { RE2JS }
}
/** A browser cannot follow calls across `await`, so every call counts as part of the last `run`. */
export class AsyncLocalStorage {
  run(store, work) {
    this.store = store
    return work()
  }

  getStore() {
    return this.store
  }

  disable() {
    this.store = undefined
  }
}
