// A Protobuf schema with its imports and with full names, from texts or descriptors. The registry, the serdes, the
// commands and Connect all read schemas through this file.
import { inReference } from '../errors.ts'
import type { SchemaTexts } from '../types.ts'
import { type Declarations, decodeFile, isDescriptor } from './descriptor.ts'
import {
  type Enum,
  entryName,
  type Field,
  type File,
  forEachOwner,
  hasFlag,
  isMessage,
  listSymbols,
  type Message,
  type Method,
  type Option
} from './file.ts'
import { knownFileNames, knownText, wellKnownOutline } from './known-files.ts'
import { parseFile } from './parser.ts'

/** Their options may be used without an import. */
const OPTION_FILES = ['google/protobuf/descriptor.proto', 'confluent/meta.proto'].map((name) =>
  parseFile(knownText(name) ?? wellKnownOutline(name) ?? '')
)

/** The built-in file of each type, by the type's full name. */
let knownTypes: Map<string, string> | undefined

function findKnownFile(fullName: string): string | undefined {
  knownTypes ??= new Map(
    knownFileNames()
      .toReversed()
      .flatMap((name) =>
        listSymbols(parseFile(knownText(name) ?? wellKnownOutline(name) ?? '')).map(([type]) => [type, name] as const)
      )
  )
  return knownTypes.get(fullName)
}

export class ProtobufModel implements Declarations {
  readonly file: File
  /** Keyed by import name. The root schema has the empty name. */
  readonly files = new Map<string, File>()
  /** Imported `google/protobuf` files that are not registry references. The model has only their outline. */
  readonly wellKnown = new Set<string>()
  readonly symbols = new Map<string, Message | Enum>()
  /** False if printing the schema as .proto source would lose information. */
  readonly isPrintable: boolean
  /** Keyed both by message and field name, and by message and field number. */
  readonly #fields = new Map<string, Field>()
  /** An import may be absent if no field or method needs its types, as with a file of options. */
  readonly #missingImports: string[] = []
  readonly #isLenient: boolean
  #byShortName: Map<string | undefined, string[]> | undefined

  /** `isLenient` also finds a type that is out of scope, as protobufjs does, if no other has its name. */
  constructor({ schema, imports }: SchemaTexts, { isLenient = false } = {}) {
    this.#isLenient = isLenient
    const sources = [...imports, { name: '', schema }].map(({ name, schema }) => {
      const source = inReference(name, () =>
        isDescriptor(schema) ? decodeFile(schema) : { file: parseFile(schema), readOptions: () => true }
      )
      this.files.set(name, source.file)
      return source
    })
    this.file = sources[imports.length].file
    for (const { file } of sources) {
      for (const name of file.dependency) this.#import(name)
    }
    const files = [...this.files.values()]
    this.#link(files)
    this.#link(structuredClone(OPTION_FILES))
    const extensions = new Set([...this.#fields.values()].flatMap(({ extendee, name }) => (extendee ? name : [])))
    for (const file of files) forEachOwner(file, ({ options }, _, scope) => resolveOptions(options, scope, extensions))
    this.isPrintable = sources.map((source) => source.readOptions(this))[imports.length] && !this.file.isPartial
  }

  findField(message: string, key: string | number): Field | undefined {
    return this.#fields.get(`${message} ${key}`)
  }

  enumValues(name: string): Enum['value'] {
    const found = this.symbols.get(name)
    return found === undefined || isMessage(found) ? [] : found.value
  }

  /** Adds a built-in file with its own imports, and returns the files that are new. */
  #import(name: string): File[] {
    if (this.files.has(name)) return []
    const outline = wellKnownOutline(name)
    const text = outline ?? knownText(name)
    if (outline !== undefined) this.wellKnown.add(name)
    if (text === undefined) {
      this.#missingImports.push(name)
      return []
    }
    const file = parseFile(text)
    this.files.set(name, file)
    return [file, ...file.dependency.flatMap((each) => this.#import(each))]
  }

  /** The schema's own declaration of a name wins. */
  #link(files: File[]): void {
    for (const file of files) {
      for (const [name, declaration] of listSymbols(file)) {
        if (file === this.file || !this.symbols.has(name)) this.symbols.set(name, declaration)
      }
    }
    for (const file of files)
      forEachOwner(file, (owner, kind, scope) => {
        if (kind === 'Field') this.#linkField(owner as Field, scope)
        if (kind !== 'Method') return
        const method = owner as Method
        for (const side of ['inputType', 'outputType'] as const)
          method[side] = this.#requireType(method[side], { scope })
      })
  }

  #linkField(field: Field, scope: string): void {
    if (field.typeName) {
      // The entry type of `map<string, LogEntry> log` has the same name as its value type.
      const isUsable = (found: Message | Enum | undefined) =>
        found !== undefined && (!hasFlag(found, 'map_entry') || found.name === entryName(field.name))
      field.typeName =
        candidates(field.typeName, { scope }).find((name) => isUsable(this.symbols.get(name))) ??
        this.#requireType(field.typeName, { scope })
      field.type ??= isMessage(this.symbols.get(field.typeName)) ? 'TYPE_MESSAGE' : 'TYPE_ENUM'
    }
    if (field.extendee) {
      const names = candidates(field.extendee, { scope })
      field.extendee = names.find((name) => this.symbols.has(name)) ?? names.at(-1)
    }
    const named = field.extendee ? { ...field, name: `(${`${scope}.${field.name}`.slice(1)})` } : field
    for (const key of [named.name, field.number]) {
      if (!this.findField(field.extendee || scope, key)) this.#fields.set(`${field.extendee || scope} ${key}`, named)
    }
  }

  #requireType(name: string, within: { scope: string }): string {
    const found = candidates(name, within).find((each) => this.symbols.has(each))
    if (found !== undefined) return found
    const [missing] = this.#missingImports
    if (this.#isLenient && missing === undefined) {
      this.#byShortName ??= Map.groupBy(this.symbols.keys(), (each) => each.split('.').at(-1))
      const others = this.#byShortName
        .get(name.split('.').at(-1))
        ?.filter((each) => each.endsWith(name.replace(/^\.?/, '.')))
      if (others?.length === 1) return others[0]
    }
    // As in Confluent's registry, a built-in type may be used without its import.
    const fullName = name.replace(/^\.?/, '.')
    const builtIn = findKnownFile(fullName)
    if (builtIn !== undefined) this.#link(this.#import(builtIn))
    if (this.symbols.has(fullName)) return fullName
    const hint = missing === undefined ? '' : `: it imports ${missing}, which is not among its references`
    throw new Error(`the type ${name} is not defined${hint}`)
  }
}

function resolveOptions(options: Option[], scope: string, extensions: ReadonlySet<string>): void {
  const resolve = (written: string, name: string) =>
    candidates(name, { scope })
      .map((each) => `(${each.slice(1)})`)
      .find((each) => extensions.has(each)) ?? written
  for (const option of options) {
    option.name = option.name.replace(/\((.*?)\)/g, resolve)
    if (typeof option.value !== 'string') resolveOptions(option.value, scope, extensions)
  }
}

/** The full names that a name may stand for, from the innermost scope on. */
function candidates(name: string, { scope }: { scope: string }): string[] {
  if (name.startsWith('.')) return [name]
  const names: string[] = []
  for (let end = scope.length; end > 0; end = scope.lastIndexOf('.', end - 1))
    names.push(`${scope.slice(0, end)}.${name}`)
  return [...names, `.${name}`]
}
