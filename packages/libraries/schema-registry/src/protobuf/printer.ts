// The text of a .proto file. Messages keep their order, because a record names its message by its index.
import {
  type Enum,
  entryName,
  type Field,
  type File,
  hasFlag,
  jsonName,
  type Message,
  type Method,
  mergeOptions,
  type Option,
  quote,
  type Range,
  sortByName,
  typeText
} from './file.ts'

export interface Layout {
  readonly isSorted?: boolean
  /**
   * Prints every map as `map<…>`. Otherwise, a map entry type that precedes another message is printed explicitly, so
   * that the other message keeps its index.
   */
  readonly foldsAllMaps?: boolean
  readonly mergesOptions?: boolean
}

/** The messages that are printed as a part of their fields: entries of maps, and groups. */
type Inlined = ReadonlyMap<Field, Message>

export const printFile = (file: File, layout: Layout): string => new Printer(file.syntax || 'proto2', layout).file(file)

/** Groups of lines, with an empty line between them. */
export const spaced = (groups: string[][]): string[] =>
  groups.filter((lines) => lines.length > 0).flatMap((lines, at) => (at === 0 ? lines : ['', ...lines]))

function block(head: string, groups: string[][]): string[] {
  const lines = spaced(groups)
  return lines.length === 0 ? [`${head} {}`] : [`${head} {`, ...lines.map((line) => line && `  ${line}`), '}']
}

class Printer {
  readonly #syntax: string
  readonly #layout: Layout

  constructor(syntax: string, layout: Layout) {
    this.#syntax = syntax
    this.#layout = layout
  }

  file(file: File): string {
    const [publics, weaks] = [new Set(file.publicDependency), new Set(file.weakDependency)]
    const imports = file.dependency.map(
      (name, at) => `import ${publics.has(at) ? 'public ' : weaks.has(at) ? 'weak ' : ''}${quote(name)};`
    )
    const version =
      file.syntax === 'editions' ? `edition = "${file.edition?.slice(-4)}";` : `syntax = "${file.syntax}";`
    const inlined = this.#findInlined(file.extension, file.messageType)
    const lines = spaced([
      [...(file.syntax ? [version] : []), ...(file.package ? [`package ${file.package};`] : [])],
      this.#layout.isSorted ? imports.sort() : imports,
      file.optionDependency.map((name) => `import option ${quote(name)};`),
      this.#statements(file.options),
      this.#declarations(file.messageType, file.enumType, inlined),
      this.#extensions(file.extension, inlined),
      file.service.flatMap(({ name, options, method }) =>
        block(`service ${name}`, [this.#statements(options), method.flatMap((each) => this.#method(each))])
      )
    ])
    return `${lines.join('\n')}\n`
  }

  #findInlined(fields: Field[], nested: Message[]): Inlined {
    const indexes = new Map(nested.map(({ name }, at) => [name, at]))
    const pairs = fields.flatMap((field) => {
      const at = indexes.get(field.typeName?.split('.').at(-1) ?? '')
      if (at === undefined) return []
      const isEntry = hasFlag(nested[at], 'map_entry') && nested[at].name === entryName(field.name)
      return field.type === 'TYPE_GROUP' || (isEntry && field.label === 'LABEL_REPEATED') ? { field, at } : []
    })
    const generated = new Set(pairs.map(({ at }) => at))
    const last = this.#layout.foldsAllMaps ? -1 : nested.findLastIndex((_, at) => !generated.has(at))
    return new Map(pairs.filter(({ at }) => at > last).map(({ field, at }) => [field, nested[at]]))
  }

  #declarations(messages: Message[], enums: Enum[], inlined: Inlined): string[] {
    const hidden = new Set(inlined.values())
    const head = (word: string, { name, visibility = '' }: Message | Enum) =>
      `${/EXPORT|LOCAL/.exec(visibility)?.[0].toLowerCase() ?? ''} ${word} ${name}`.trim()
    return [
      ...messages.flatMap((each) => (hidden.has(each) ? [] : this.#message(head('message', each), each))),
      ...enums.flatMap((each) => this.#enum(head('enum', each), each))
    ]
  }

  #enum(head: string, declaration: Enum): string[] {
    // The first value of an enum is its default.
    const values = [...declaration.value.slice(0, 1), ...this.#ordered(declaration.value.slice(1))].map(
      ({ name, number, options }) => `${name} = ${number}${this.#brackets(options)};`
    )
    return block(head, [this.#reserved(declaration, 0), this.#statements(declaration.options), values])
  }

  #message(head: string, message: Message): string[] {
    const inlined = this.#findInlined([...message.field, ...message.extension], message.nestedType)
    const groups = Map.groupBy(this.#ordered(message.field), (field) =>
      field.proto3Optional ? -1 : (field.oneofIndex ?? -1)
    )
    const lines = (index: number) => (groups.get(index) ?? []).flatMap((field) => this.#field(field, inlined))
    return block(head, [
      this.#reserved(message, 1),
      this.#statements(message.options),
      lines(-1),
      message.oneofDecl.flatMap(({ name, options }, index) =>
        groups.has(index) ? block(`oneof ${name}`, [this.#statements(options), lines(index)]) : []
      ),
      message.extensionRange.map((range) => `extensions ${rangeText(range, 1)}${this.#brackets(range.options)};`),
      this.#declarations(message.nestedType, message.enumType, inlined),
      this.#extensions(message.extension, inlined)
    ])
  }

  #extensions(fields: Field[], inlined: Inlined): string[] {
    return [...Map.groupBy(this.#ordered(fields), ({ extendee }) => extendee)].flatMap(([extendee, own]) =>
      block(`extend ${extendee}`, [own.flatMap((field) => this.#field(field, inlined))])
    )
  }

  #field(field: Field, inlined: Inlined): string[] {
    const inner = inlined.get(field)
    const label = fieldLabel(field, this.#syntax)
    const options = field.options.filter(
      ({ name, value }) => name !== 'json_name' || value !== `"${jsonName(field.name)}"`
    )
    const tail = `= ${field.number}${this.#brackets(options)}`
    if (inner === undefined) return [`${label}${typeText(field)} ${field.name} ${tail};`]
    if (field.type === 'TYPE_GROUP') return this.#message(`${label}group ${inner.name} ${tail}`, inner)
    return [`map<${inner.field.toSorted(byNumber).map(typeText).join(', ')}> ${field.name} ${tail};`]
  }

  #method({ name, options, inputType, outputType, clientStreaming, serverStreaming }: Method): string[] {
    const stream = (isStream?: boolean) => (isStream ? 'stream ' : '')
    const head = `rpc ${name} (${stream(clientStreaming)}${inputType}) returns (${stream(serverStreaming)}${outputType})`
    return options.length === 0 ? [`${head};`] : block(head, [this.#statements(options)])
  }

  #reserved({ reservedRange, reservedName }: Message | Enum, beyond: number): string[] {
    const names = this.#syntax === 'editions' ? reservedName : reservedName.map(quote)
    return [...reservedRange.map((range) => rangeText(range, beyond)), ...names].map((each) => `reserved ${each};`)
  }

  #ordered<T extends { number: number }>(items: T[]): T[] {
    return this.#layout.isSorted ? items.toSorted(byNumber) : items
  }

  #statements(options: Option[]): string[] {
    return this.#options(options).map((option) => `option ${option};`)
  }

  #brackets(options: Option[]): string {
    return options.length === 0 ? '' : ` [${this.#options(options).join(', ')}]`
  }

  #options(given: Option[]): string[] {
    const options = this.#layout.mergesOptions ? mergeOptions(given) : given
    const rank = ({ name }: Option) => ['json_name', 'default'].indexOf(name)
    return (this.#layout.isSorted ? sortByName(options) : options)
      .toSorted((a, b) => rank(b) - rank(a))
      .map((option) => `${option.name} = ${valueText(option)}`)
  }
}

export function fieldLabel({ label, proto3Optional, oneofIndex }: Field, syntax: string): string {
  const hasLabel = label !== 'LABEL_OPTIONAL' || proto3Optional || (syntax === 'proto2' && oneofIndex === undefined)
  return hasLabel ? `${label.slice(6).toLowerCase()} ` : ''
}

const byNumber = (a: { number: number }, b: { number: number }): number => a.number - b.number
export const rangeText = ({ start, end }: Range, beyond: number): string =>
  end - beyond === start ? `${start}` : `${start} to ${end - beyond}`

function valueText({ value }: Option): string {
  if (typeof value === 'string') return value
  const fields = [...Map.groupBy(value, ({ name }) => name)].map(([name, items]) => {
    const text = items.map(valueText).join(', ')
    return `${name.replace(/^\((.*)\)$/, '[$1]')}: ${items.length > 1 || items[0].isItem ? `[${text}]` : text}`
  })
  return `{ ${fields.join(', ')} }`
}
