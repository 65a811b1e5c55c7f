// The text that Confluent's registry stores for a .proto file or a descriptor. The rules come from its recorded
// responses. That text loses parts of some files, so `Fidelity` selects which of the losses are reproduced.
import type { Fidelity } from '../confluent-form.ts'
import { type Declarations, optionsMessage } from './descriptor.ts'
import {
  type Enum,
  FIELD_NUMBER_MAX,
  type Field,
  type File,
  forEachOwner,
  hasFlag,
  isMessage,
  listSymbols,
  type Message,
  type Method,
  mergeOptions,
  type Option,
  parseInteger,
  quote,
  type Range,
  typeText,
  unquote
} from './file.ts'
import { fieldLabel, rangeText, spaced } from './printer.ts'

export interface ConfluentLayout {
  readonly fidelity: Fidelity
  readonly isDescriptor: boolean
  /** Requires a file with full names. */
  readonly normalize: boolean
  /** With `normalize`, also folds a map entry type that precedes another message, which changes that one's index. */
  readonly foldsAllMaps?: boolean
}

/** The standard options that Confluent keeps from a descriptor, in its order. */
const KEPT_OPTIONS: Readonly<Record<string, string>> = {
  File: `java_package java_outer_classname java_multiple_files java_generate_equals_and_hash java_string_check_utf8
    optimize_for go_package cc_generic_services java_generic_services py_generic_services deprecated cc_enable_arenas
    objc_class_prefix csharp_namespace swift_prefix php_class_prefix php_namespace php_metadata_namespace ruby_package
    (confluent.file_meta)`,
  Message: 'no_standard_descriptor_accessor deprecated map_entry (confluent.message_meta)',
  Field: 'ctype packed jstype deprecated debug_redact retention targets (confluent.field_meta) default json_name',
  Enum: 'allow_alias deprecated (confluent.enum_meta)',
  EnumValue: 'deprecated debug_redact (confluent.enum_value_meta)',
  Service: 'deprecated',
  Method: 'deprecated idempotency_level'
}
const THOUSANDTHS = new Intl.NumberFormat('en', { useGrouping: false, maximumFractionDigits: 3 })

export function printConfluentFile(given: File, declarations: Declarations, layout: ConfluentLayout): string {
  const file = structuredClone(given)
  forEachOwner(file, (owner, kind) => {
    if (layout.isDescriptor) owner.options = describedOptions(owner.options, kind, layout.fidelity)
    const isDeclared = (name: string) => declarations.findField(optionsMessage(kind), name) !== undefined
    if (layout.normalize) owner.options = normalizeOptions(owner.options, isDeclared, layout)
    else if (kind === 'Field') owner.options.sort(by(({ name }) => ['default', 'json_name'].indexOf(name)))
  })
  return new ConfluentPrinter(file, layout).text()
}

function describedOptions(options: Option[], kind: string, fidelity: Fidelity): Option[] {
  const kept = KEPT_OPTIONS[kind]?.split(/\s+/) ?? []
  const known = options.filter(({ name }) => kept.includes(name)).sort(by(({ name }) => kept.indexOf(name)))
  return fidelity === 'lossless' ? [...known, ...options.filter(({ name }) => !kept.includes(name))] : known
}

/** The parts of an option are merged only if a file declares it. */
function normalizeOptions(options: Option[], isDeclared: (name: string) => boolean, layout: ConfluentLayout): Option[] {
  const extension = ({ name }: Option) => /^\([^)]*\)/.exec(name)?.[0]
  const isMerged = (option: Option) => isDeclared(extension(option) ?? option.name)
  const separate = options
    .filter((option) => !isMerged(option))
    .map(({ name, value }) => ({ ...mergeOptions([{ name: '', value }])[0], name }))
  const respell = ({ name, value }: Option): Option => ({
    name,
    value: typeof value === 'string' ? normalizeNumber(value, layout) : value.map(respell)
  })
  return [...mergeOptions(options.filter(isMerged)), ...separate]
    .map(respell)
    .sort(by((option) => extension(option)?.slice(1, -1) ?? option.name))
}

/** Confluent rounds a fraction to a float, and then to three decimals. */
function normalizeNumber(literal: string, { fidelity, isDescriptor }: ConfluentLayout): string {
  const whole = parseInteger(literal)
  if (whole !== undefined) return literal === '-0' && !(isDescriptor && fidelity === 'exact') ? literal : String(whole)
  const float = Math.fround(Number(literal))
  if (!Number.isFinite(float)) return literal
  const rounded = THOUSANDTHS.format(float)
  return fidelity === 'exact' || Number(rounded) === Number(literal) ? rounded : literal
}

class ConfluentPrinter {
  readonly #file: File
  readonly #layout: ConfluentLayout
  /** The messages that are printed as a part of their fields: entries of maps, and groups. */
  readonly #inlined = new Map<Field, Message>()
  readonly #hidden = new Set<Message | Enum>()

  constructor(file: File, layout: ConfluentLayout) {
    this.#file = file
    this.#layout = layout
    const symbols = new Map(listSymbols(file))
    const uses: [Field, Message][] = []
    forEachOwner(file, (owner, kind, scope) => {
      const { typeName = '' } = owner as Field
      const type = symbols.get(typeName.startsWith('.') ? typeName : `${scope}.${typeName}`)
      if (kind === 'Field' && isMessage(type)) uses.push([owner as Field, type])
    })
    for (const [field, type] of uses) {
      if (field.isMap || (field.type === 'TYPE_GROUP' && !layout.isDescriptor)) this.#hidden.add(type)
    }
    for (const parent of layout.normalize ? symbols.values() : []) {
      for (const nested of isMessage(parent) ? parent.nestedType.toReversed() : []) {
        if (hasFlag(nested, 'map_entry') && nested.field.length === 2) this.#hidden.add(nested)
        else if (!this.#hidden.has(nested) && !layout.foldsAllMaps && layout.fidelity !== 'exact') break
      }
    }
    for (const [field, type] of uses) {
      if (this.#hidden.has(type)) this.#inlined.set(field, type)
    }
  }

  text(): string {
    const file = this.#file
    const hasSyntax = file.syntax && !(this.#layout.normalize && file.syntax === 'proto2')
    const head = [
      ...(hasSyntax ? [`syntax = "${file.syntax}";`] : []),
      ...(file.package ? [`package ${file.package};`] : [])
    ]
    const body = spaced([
      this.#imports(),
      statements(file.options),
      this.#declarations(file.messageType, file.enumType),
      this.#extensions(file.extension),
      file.service.flatMap(({ name, options, method }) =>
        block(`service ${name}`, [statements(options), method.flatMap(methodLines)])
      )
    ])
    return `${[...head, ...(body.length > 0 ? ['', ...body] : [])].join('\n')}\n`
  }

  #imports(): string[] {
    const { dependency, publicDependency, weakDependency } = this.#file
    const [publics, weaks] = [new Set(publicDependency), new Set(weakDependency)]
    const groups = Map.groupBy(dependency, (_, at) => (publics.has(at) ? 'public ' : weaks.has(at) ? 'weak ' : ''))
    const kinds = this.#layout.fidelity === 'exact' ? (['', 'public '] as const) : (['', 'public ', 'weak '] as const)
    return kinds.flatMap((kind) => {
      const names = groups.get(kind) ?? []
      return (this.#layout.normalize ? [...new Set(names)].sort() : names).map(
        (name) => `import ${kind}${quote(name)};`
      )
    })
  }

  #declarations(messages: Message[], enums: Enum[]): string[] {
    return [
      ...messages.flatMap((each) => (this.#hidden.has(each) ? [] : this.#message(`message ${each.name}`, each))),
      ...enums.flatMap((each) => this.#enum(each))
    ]
  }

  #enum(declaration: Enum): string[] {
    const named = this.#ordered(declaration.value, ({ name }) => name)
    // The first value of an enum is its default.
    const first = this.#layout.fidelity === 'exact' ? undefined : declaration.value[0]?.number
    const values = this.#ordered(named, ({ number }) => (number === first ? -Infinity : number)).flatMap(
      ({ name, number, options }) => lines(`${name} = ${number}${brackets(options)};`)
    )
    const body = [...this.#reserved(declaration, 0), ...statements(declaration.options), ...values]
    return block(`enum ${declaration.name}`, [body])
  }

  #message(head: string, message: Message): string[] {
    const fields = this.#ordered(message.field, ({ number }) => number)
    const byOneof = Map.groupBy(fields, (field) => (field.proto3Optional ? -1 : (field.oneofIndex ?? -1)))
    const members = (index: number, { isGroup }: { isGroup: boolean }) =>
      (byOneof.get(index) ?? []).flatMap((field) => (this.#isGroup(field) === isGroup ? this.#field(field) : []))
    const oneofs = [...message.oneofDecl.entries()].filter(([index]) => byOneof.has(index))
    return block(head, [
      this.#reserved(message, 1),
      statements(message.options),
      members(-1, { isGroup: false }),
      this.#ordered(oneofs, ([index]) => byOneof.get(index)?.[0].number ?? 0).flatMap(([index, { name, options }]) =>
        block(`oneof ${name}`, [
          statements(options),
          members(index, { isGroup: false }),
          members(index, { isGroup: true })
        ])
      ),
      members(-1, { isGroup: true }),
      this.#extensionRanges(message),
      this.#extensions(message.extension),
      this.#declarations(message.nestedType, message.enumType)
    ])
  }

  #extensionRanges({ extensionRange }: Message): string[] {
    return this.#runs(this.#ordered(extensionRange, ({ start }) => start)).flatMap((ranges) =>
      lines(`extensions ${ranges.map((range) => spanText(range, 1)).join(', ')}${brackets(ranges[0].options)};`)
    )
  }

  #extensions(fields: Field[]): string[] {
    const { normalize, isDescriptor } = this.#layout
    const blocks =
      normalize || isDescriptor ? Map.groupBy(fields, ({ extendee }) => extendee).values() : this.#runs(fields)
    return [...blocks].flatMap((own) =>
      block(`extend ${own[0].extendee}`, [
        this.#ordered(own, ({ number }) => number).flatMap((each) => this.#field(each))
      ])
    )
  }

  #isGroup(field: Field): boolean {
    return field.type === 'TYPE_GROUP' && this.#inlined.has(field)
  }

  #field(field: Field): string[] {
    const inner = this.#inlined.get(field)
    const label = fieldLabel(field, this.#file.syntax || 'proto2')
    const tail = `= ${field.number}${brackets(field.options)}`
    if (inner === undefined) return lines(`${label}${typeText(field)} ${field.name} ${tail};`)
    if (this.#isGroup(field)) return this.#message(`${label}group ${inner.name} ${tail}`, inner)
    const types = inner.field.toSorted(by(({ number }) => number)).map(typeText)
    return lines(`map<${types.join(', ')}> ${field.name} ${tail};`)
  }

  #reserved({ reservedRange, reservedName, reservedLists }: Message | Enum, beyond: number): string[] {
    const lists = (this.#layout.normalize ? undefined : reservedLists) ?? [
      ...this.#ordered(reservedRange, ({ start }) => start).map((range) => spanText(range, beyond)),
      ...this.#ordered(reservedName, (name) => name).map(quote)
    ]
    return lists.map((list) => `reserved ${list};`)
  }

  /** The items by the statement that declared them. */
  #runs<T extends { sharesStatement?: boolean }>(items: T[]): T[][] {
    const runs: T[][] = []
    for (const item of items) {
      if (item.sharesStatement && !this.#layout.normalize) runs.at(-1)?.push(item)
      else runs.push([item])
    }
    return runs
  }

  #ordered<T>(items: T[], key: (item: T) => string | number): T[] {
    return this.#layout.normalize ? items.toSorted(by(key)) : items
  }
}

const by =
  <T>(key: (item: T) => string | number) =>
  (a: T, b: T): number =>
    key(a) < key(b) ? -1 : Number(key(a) > key(b))
const lines = (text: string): string[] => text.split('\n')
const statements = (options: Option[]): string[] => options.flatMap((each) => lines(`option ${assignment(each)};`))
const assignment = ({ name, value }: Option): string => `${name} = ${valueText(value)}`
const list = (items: string[]): string => items.map((item) => `\n${item}`.replaceAll('\n', '\n  ')).join(',')

/** The empty lines of a nested block are indented too. */
function block(head: string, groups: string[][]): string[] {
  const body = spaced(groups.map((group) => group.map((line) => `  ${line}`)))
  return body.length === 0 ? [`${head} {}`] : [`${head} {`, ...body, '}']
}

function methodLines({ name, options, inputType, outputType, clientStreaming, serverStreaming }: Method): string[] {
  const stream = (isStream?: boolean) => (isStream ? 'stream ' : '')
  const head = `rpc ${name} (${stream(clientStreaming)}${inputType}) returns (${stream(serverStreaming)}${outputType})`
  return lines(`${options.length === 0 ? head : block(head, [statements(options)]).join('\n')};`)
}

function spanText(range: Range, beyond: number): string {
  return rangeText(range, beyond).replace(` to ${beyond === 1 ? FIELD_NUMBER_MAX : 2 ** 31 - 1}`, ' to max')
}

function brackets(options: Option[]): string {
  if (options.length === 0) return ''
  return options.length === 1 ? ` [${assignment(options[0])}]` : ` [${list(options.map(assignment))}\n]`
}

function valueText(value: Option['value']): string {
  if (typeof value === 'string') return value.startsWith('"') ? quote(unquote(value)).replaceAll("'", "\\'") : value
  const fields = [...Map.groupBy(value, ({ name }) => name)].map(([name, items]) => {
    const texts = items.map((item) => valueText(item.value))
    return `${name.replace(/^\((.*)\)$/, '[$1]')}: ${items.length > 1 || items[0].isItem ? `[${list(texts)}\n]` : texts[0]}`
  })
  return `{${list(fields)}\n}`
}
