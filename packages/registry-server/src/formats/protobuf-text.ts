// The text of a .proto file. Messages keep their order, because a record names its message by its index.
import { type Enum, type Field, type File, jsonName, type Message, type Options } from './protobuf-model.ts'

const ENUM_OPTIONS = /^(optimizeFor|ctype|jstype|retention)$/

/** Groups of lines, with an empty line between them. */
const spaced = (groups: string[][]): string[] =>
  groups.filter((lines) => lines.length > 0).flatMap((lines, at) => (at === 0 ? lines : ['', ...lines]))

function block(head: string, groups: string[][]): string[] {
  const lines = spaced(groups)
  return lines.length === 0 ? [`${head} {}`] : [`${head} {`, ...lines.map((line) => line && `  ${line}`), '}']
}

export function printFile(file: File, { isSorted }: { isSorted: boolean }): string {
  const printer = new Printer(file.syntax === 'proto3', isSorted)
  const imports = file.dependency.map(
    (name, at) => `import ${file.publicDependency.includes(at) ? 'public ' : ''}${JSON.stringify(name)};`
  )
  const stream = (isStream?: boolean) => (isStream ? 'stream ' : '')
  const services = file.service.flatMap(({ name, method }) =>
    block(`service ${name}`, [
      method.map(
        (each) =>
          `rpc ${each.name} (${stream(each.clientStreaming)}${each.inputType}) returns (${stream(each.serverStreaming)}${each.outputType});`
      )
    ])
  )
  const lines = spaced([
    [...(file.syntax ? [`syntax = "${file.syntax}";`] : []), ...(file.package ? [`package ${file.package};`] : [])],
    isSorted ? imports.sort() : imports,
    printer.statements(file.options),
    [
      ...file.messageType.flatMap((each) => printer.message(each)),
      ...file.enumType.flatMap((each) => printer.enum(each))
    ],
    services
  ])
  return `${lines.join('\n')}\n`
}

class Printer {
  readonly #isProto3: boolean
  readonly #isSorted: boolean

  constructor(isProto3: boolean, isSorted: boolean) {
    this.#isProto3 = isProto3
    this.#isSorted = isSorted
  }

  statements(options: Options | null | undefined): string[] {
    return this.#options(options).map((option) => `option ${option};`)
  }

  enum(declaration: Enum): string[] {
    const values = this.#ordered(declaration.value).map(
      ({ name, number, options }) => `${name} = ${number}${brackets(this.#options(options))};`
    )
    return block(`enum ${declaration.name}`, [reserved(declaration, 0), this.statements(declaration.options), values])
  }

  message(message: Message): string[] {
    // The entry of a map that comes before another message is spelled out, so that the other keeps its index.
    const last = message.nestedType.findLastIndex(({ options }) => !options?.mapEntry)
    const entries = new Map(message.nestedType.slice(last + 1).map((entry) => [entry.name, entry]))
    const groups = Map.groupBy(this.#ordered(message.field), (field) =>
      field.proto3Optional ? -1 : (field.oneofIndex ?? -1)
    )
    const lines = (index: number) =>
      (groups.get(index) ?? []).map((field) => {
        const entry = entries.get(`${jsonName(`_${field.name}`)}Entry`)
        const hasLabel = field.label !== 'LABEL_OPTIONAL' || field.proto3Optional || (!this.#isProto3 && index === -1)
        const label =
          hasLabel && !(message.options?.mapEntry && this.#isProto3) ? `${field.label.slice(6).toLowerCase()} ` : ''
        const type = entry === undefined ? label + typeText(field) : `map<${entry.field.map(typeText).join(', ')}>`
        return `${type} ${field.name} = ${field.number}${brackets(this.#fieldOptions(field))};`
      })
    return block(`message ${message.name}`, [
      reserved(message, 1),
      this.statements(message.options),
      lines(-1),
      message.oneofDecl.flatMap(({ name }, index) => (groups.has(index) ? block(`oneof ${name}`, [lines(index)]) : [])),
      [
        ...message.nestedType.slice(0, last + 1).flatMap((each) => this.message(each)),
        ...message.enumType.flatMap((each) => this.enum(each))
      ]
    ])
  }

  #ordered<T extends { number: number }>(items: T[]): T[] {
    // The first value of an enum is its default.
    const start = items.length > 0 && !('label' in items[0]) ? 1 : 0
    return this.#isSorted
      ? [...items.slice(0, start), ...items.slice(start).sort((a, b) => a.number - b.number)]
      : items
  }

  #fieldOptions({ name, type, defaultValue, jsonName: given, options }: Field): string[] {
    const quoted = type === 'TYPE_STRING' ? JSON.stringify(defaultValue) : `"${defaultValue}"`
    return [
      ...(defaultValue === undefined ? [] : [`default = ${/STRING|BYTES/.test(type ?? '') ? quoted : defaultValue}`]),
      ...(given === undefined || given === jsonName(name) ? [] : [`json_name = ${JSON.stringify(given)}`]),
      ...this.#options(options)
    ]
  }

  #options(options: Options | null | undefined): string[] {
    const texts = Object.entries(options ?? {})
      .filter(([, value]) => typeof value !== 'object')
      .map(([name, value]) => {
        const snake = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
        return `${snake} = ${ENUM_OPTIONS.test(name) ? value : JSON.stringify(value)}`
      })
    return this.#isSorted ? texts.sort() : texts
  }
}

const typeText = ({ type = '', typeName }: Field): string => typeName || type.slice(5).toLowerCase()
const brackets = (options: string[]): string => (options.length === 0 ? '' : ` [${options.join(', ')}]`)

function reserved({ reservedRange, reservedName }: Message | Enum, beyond: number): string[] {
  const ranges = reservedRange.map(({ start, end }) => (end - beyond === start ? start : `${start} to ${end - beyond}`))
  return [...ranges, ...reservedName.map((name) => JSON.stringify(name))].map((each) => `reserved ${each};`)
}
