import { invalidValue, missingSetting } from './config-error.ts'

/** A plug-in's settings, without their prefix. Tracks which settings were read, so that the rest can be rejected. */
export class PrefixedSettings {
  readonly #prefix: string
  readonly #texts: ReadonlyMap<string, string>
  readonly #unread: Set<string>

  constructor(texts: ReadonlyMap<string, string>, prefix: string) {
    const own = [...texts].filter(([name]) => name.startsWith(prefix))
    this.#prefix = prefix
    this.#texts = new Map(own.map(([name, text]) => [name.slice(prefix.length), text.trim()]))
    this.#unread = new Set(this.#texts.keys())
  }

  /** With their prefix. */
  get unreadNames(): string[] {
    return [...this.#unread].map((name) => this.#prefix + name)
  }

  text(name: string): string | undefined {
    this.#unread.delete(name)
    return this.#texts.get(name)
  }

  required(name: string): string {
    const text = this.text(name)
    if (text) return text
    throw missingSetting(this.#prefix + name)
  }

  flag(name: string): boolean | undefined {
    const text = this.text(name)?.toLowerCase()
    if (text !== undefined && text !== 'true' && text !== 'false')
      this.refuse(name, 'Expected value to be either true or false')
    return text === undefined ? undefined : text === 'true'
  }

  number(name: string, { min, max = Number.MAX_SAFE_INTEGER }: { min: number; max?: number }): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    if (!/^[+-]?\d+$/.test(text) || Number(text) < min || Number(text) > max)
      this.refuse(name, `Value must be a whole number from ${min} to ${max}`)
    return Number(text)
  }

  /** For settings that change nothing that is stored or returned. */
  ignore(pattern: RegExp): void {
    for (const name of this.#unread) {
      if (pattern.test(name)) this.#unread.delete(name)
    }
  }

  refuse(name: string, reason: string): never {
    const text = this.#texts.get(name) ?? ''
    const mayBeSecret = name.includes('aws.') || text.includes('@')
    throw invalidValue(this.#prefix + name, mayBeSecret ? '[hidden]' : text, reason)
  }
}
