/** A response that is available now or later. An immediate one needs no promise. */
export class Reply<T> {
  #value: T | undefined
  #isSent = false
  #resolve: ((value: T) => void) | undefined

  /** Only the first call has an effect. */
  readonly send = (value: T): void => {
    if (this.#isSent) return
    this.#isSent = true
    this.#value = value
    this.#resolve?.(value)
  }

  get(): T | Promise<T> {
    if (this.#isSent) return this.#value as T
    return new Promise((resolve) => {
      this.#resolve = resolve
    })
  }
}
