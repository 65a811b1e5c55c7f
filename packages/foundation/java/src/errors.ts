/**
 * An input that Java refuses, or (`isUnsupported`) one that Java may accept but that cannot get exactly the same result
 * here.
 */
export class JavaError extends Error {
  override readonly name = 'IllegalArgumentException'
  readonly isUnsupported: boolean

  constructor(message: string, isUnsupported = false) {
    super(message)
    this.isUnsupported = isUnsupported
  }
}

export const unsupported = (feature: string): JavaError => new JavaError(`${feature} is not supported`, true)
