// The connectors, transforms, predicates and converters of a worker: the built-in ones, and those of the packages in
// `plugin.path`.

import { closest } from '@odradek/base'
import { HttpError } from '@odradek/http'
import type { Connector } from './connector.ts'
import {
  builtInParts,
  type ConverterPlugin,
  type Part,
  type PartTypes,
  type PredicatePlugin,
  type TransformPlugin
} from './parts.ts'
import { ConfigError, classNamed } from './settings.ts'

export type PartPlugin = TransformPlugin | PredicatePlugin | ConverterPlugin
export type Plugin = Connector | PartPlugin

export function isPart(plugin: Plugin): plugin is PartPlugin {
  return plugin.type === 'transformation' || plugin.type === 'predicate' || plugin.type === 'converter'
}

/** An error response of the REST interface. */
export class RestError extends HttpError {
  override readonly name = 'ConnectRestException'
}

/** No similar name is suggested for a longer class name, because the search cost grows with the length. */
const CLASS_LENGTH_MAX = 255

const simpleName = (name: string): string => name.slice(name.lastIndexOf('.') + 1)
const namesOfPart = ({ name, aliases = [] }: Part<unknown>): string[] => [name, ...aliases]

export class Plugins {
  readonly #connectors = new Map<string, Connector>()
  readonly all: Connector[] = []
  readonly parts = builtInParts()

  /** Throws when the value is not a plug-in, or when its name is already used. */
  add(plugin: Plugin): void {
    if (isPart(plugin)) this.#addPart(plugin)
    else this.#addConnector(plugin)
  }

  #addPart(part: PartPlugin): void {
    const { name, type, aliases = [] } = part
    if (typeof name !== 'string' || typeof part.create !== 'function')
      throw new Error(`a ${type} needs a name and the function create`)
    const parts: Part<unknown>[] = this.parts[type]
    const used = [name, ...aliases].find((known) => parts.some((other) => namesOfPart(other).includes(known)))
    if (used !== undefined) throw new Error(`there are two plug-ins named ${used}`)
    parts.push(part)
  }

  /** A class may be given without its package. */
  findPart<Type extends keyof PartTypes>(type: Type, given: string): Part<PartTypes[Type]> | undefined {
    const parts: readonly Part<PartTypes[Type]>[] = this.parts[type]
    const names = parts.flatMap(namesOfPart)
    const name = names.includes(given.trim()) ? given.trim() : classNamed(given, names)
    return parts.find((part) => namesOfPart(part).includes(name ?? ''))
  }

  part<Type extends keyof PartTypes>(type: Type, given: string, setting: string): Part<PartTypes[Type]> {
    const found = this.findPart(type, given)
    if (found !== undefined) return found
    const known = this.parts[type].map(({ name }) => name)
    const similar = given.length > CLASS_LENGTH_MAX ? undefined : closest(simpleName(given), known.map(simpleName))
    const advice =
      similar === undefined || similar === simpleName(given)
        ? `. The worker's plugin.path loads npm packages. There are ${known.join(', ')}`
        : `: did you mean ${similar}?`
    throw ConfigError.forSetting({ setting, value: given, problem: `Class ${given} could not be found${advice}` })
  }

  #addConnector(connector: Connector): void {
    const { name, type, aliases = [] } = connector
    const isValid =
      typeof name === 'string' &&
      (type === 'source'
        ? typeof connector.read === 'function'
        : type === 'sink' && typeof connector.open === 'function')
    if (!isValid) throw new Error('a connector needs a name, a type (source or sink), and the function read or open')
    const names = [name, ...aliases]
    for (const known of names) {
      if (this.#connectors.has(known)) throw new Error(`there are two connectors named ${known}`)
    }
    for (const known of names) this.#connectors.set(known, connector)
    this.all.push(connector)
    this.all.sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  find(name: string): Connector | undefined {
    return this.#connectors.get(name.trim())
  }

  get(name: string): Connector {
    const found = this.find(name)
    const available = this.all.map((connector) => connector.name).join(', ')
    if (found === undefined)
      throw new RestError(
        400,
        `Failed to find any class that implements Connector and which name matches ${name}, available connectors are: ${available}`
      )
    return found
  }
}
