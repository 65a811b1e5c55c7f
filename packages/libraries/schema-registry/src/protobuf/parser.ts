// Parses .proto source into a File, leaving type names unresolved. The protobufjs parser is unsuitable: it loses parts
// of options, and takes quadratic time in the number of a message's fields.
import {
  DEPTH_MAX,
  type Declaration,
  type Enum,
  entryName,
  FIELD_NUMBER_MAX,
  type Field,
  type File,
  type Message,
  type Method,
  type Option,
  parseInteger,
  quote,
  type Range,
  unquote
} from './file.ts'

/** Each alternative matches to the end of the input if it is unterminated, so matching takes linear time. */
const TOKEN = /\/\/[^\r\n]*|\/\*[\s\S]*?(?:\*\/|$)|"(?:[^"\\]|\\.)*"?|'(?:[^'\\]|\\.)*'?|[\w.+-]+|\S/g
const STRING = /^(?:"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')$/
const NAME = /^[A-Za-z_]\w*$/
/** Unlike protoc, registries accept a dash in a package, such as a topic prefix that a connector put there. */
const PATH = /^\.?[A-Za-z_][\w-]*(\.[A-Za-z_][\w-]*)*$/
const MAP_KEY = /^(bool|string|[us]?int(32|64)|s?fixed(32|64))$/
/** The work to resolve a name grows with the square of the length of its package. */
const NAME_LENGTH_MAX = 1024
const INT_MAX = 2 ** 31 - 1

export const parseFile = (text: string): File => new Parser(text).file()

const describeType = (type: string): Pick<Field, 'type' | 'typeName'> =>
  MAP_KEY.test(type) || /^(double|float|bytes)$/.test(type)
    ? { type: `TYPE_${type.toUpperCase()}` }
    : { typeName: type }
const newDeclaration = (name: string): Declaration => ({ name, options: [], reservedRange: [], reservedName: [] })
const newMessage = (name: string): Message => ({
  ...newDeclaration(name),
  field: [],
  nestedType: [],
  enumType: [],
  oneofDecl: [],
  extension: [],
  extensionRange: []
})

class Parser {
  readonly #text: string
  readonly #tokens: RegExpExecArray[]
  #at = 0
  #depth = 0
  #isPartial = false
  #syntax: string | undefined

  constructor(text: string) {
    this.#text = text
    this.#tokens = [...text.matchAll(TOKEN)].filter(([token]) => !/^\/[/*]/.test(token))
  }

  file(): File {
    const scope = newMessage('')
    const generated: Message[] = []
    const { enumType, extension, options } = scope
    const imports = { dependency: [], publicDependency: [], weakDependency: [], optionDependency: [] }
    const file: File = { ...imports, messageType: [], service: [], enumType, extension, options }
    while (this.#peek() !== '') {
      if (this.#skip(';') || this.#optionStatement(options) || this.#declaration(scope, generated)) continue
      const word = this.#take(/^(syntax|edition|package|import|service)$/, 'a declaration')
      if (word === 'service') {
        file.service.push(this.#service())
        continue
      }
      if (word === 'import') this.#import(file)
      else if (word === 'package' && file.package !== undefined) this.#fail('only one package')
      else if (word === 'package') file.package = this.#path()
      else {
        this.#expect('=')
        const known = word === 'syntax' ? /^["']proto[23]["']$/ : /^["']202[346]["']$/
        const version = this.#take(known, `a known ${word}`).slice(1, -1)
        const syntax = word === 'syntax' ? version : 'editions'
        this.#syntax ??= syntax
        if (this.#syntax !== syntax) this.#fail(`only one ${word}`)
        if (word === 'edition') file.edition = `EDITION_${version}`
      }
      this.#expect(';')
    }
    if (this.#isPartial) file.isPartial = true
    return { ...file, syntax: this.#syntax, messageType: [...scope.nestedType, ...generated] }
  }

  #import(file: File): void {
    if (this.#skip('public')) file.publicDependency.push(file.dependency.length)
    else if (this.#skip('weak')) file.weakDependency.push(file.dependency.length)
    const list = this.#skip('option') ? file.optionDependency : file.dependency
    list.push(String(unquote(this.#string())))
  }

  #declaration(scope: Message, generated: Message[]): boolean {
    const hasVisibility = /^(export|local) (message|enum)$/.test(`${this.#peek()} ${this.#peek(1)}`)
    const visibility = hasVisibility ? `VISIBILITY_${this.#name().toUpperCase()}` : undefined
    if (this.#skip('message')) scope.nestedType.push({ ...this.#message(this.#name()), visibility })
    else if (this.#skip('enum')) scope.enumType.push({ ...this.#enum(), visibility })
    else if (this.#skip('extend')) {
      const extendee = this.#path()
      const first = scope.extension.length
      this.#block(undefined, () =>
        scope.extension.push({ ...this.#field(generated), extendee, sharesStatement: scope.extension.length > first })
      )
    } else return false
    return true
  }

  #message(name: string): Message {
    const message = newMessage(name)
    const generated: Message[] = []
    this.#block(message.options, () => {
      if (this.#skip('reserved')) this.#reserved(message, 1)
      else if (this.#skip('extensions')) {
        const ranges = this.#list(() => this.#range(1))
        const options = this.#brackets()
        this.#expect(';')
        for (const [at, range] of ranges.entries())
          message.extensionRange.push({ ...range, options, sharesStatement: at > 0 })
      } else if (this.#skip('oneof')) {
        const oneof = { name: this.#name(), options: [] }
        const oneofIndex = message.oneofDecl.push(oneof) - 1
        this.#block(oneof.options, () => message.field.push({ ...this.#field(generated, true), oneofIndex }))
      } else if (this.#peek(2) === '{' && this.#skip('service')) {
        this.#service()
        this.#isPartial = true
      } else if (!this.#declaration(message, generated)) message.field.push(this.#field(generated))
    })
    for (const field of message.field) {
      if (field.proto3Optional) field.oneofIndex = message.oneofDecl.push({ name: `_${field.name}`, options: [] }) - 1
    }
    return { ...message, nestedType: [...message.nestedType, ...generated] }
  }

  #field(generated: Message[], isInOneof = false): Field {
    if (!isInOneof && this.#peek(1) === '<') return this.#map(generated)
    const isProto2 = (this.#syntax ?? 'proto2') === 'proto2'
    const labels = ['repeated', ...(this.#syntax === 'editions' ? [] : ['optional']), ...(isProto2 ? ['required'] : [])]
    const label = isInOneof ? undefined : labels.find((each) => this.#skip(each))
    if (isProto2 && !isInOneof && label === undefined)
      this.#fail('a label of proto2, or syntax = "proto3" at the start')
    const type = this.#path()
    const field = {
      ...this.#numbered(),
      label: `LABEL_${(label ?? 'optional').toUpperCase()}`,
      proto3Optional: (label === 'optional' && !isProto2) || undefined
    }
    if (type === 'group' && this.#peek() === '{') {
      generated.push(this.#message(field.name))
      return { ...field, name: field.name.toLowerCase(), type: 'TYPE_GROUP', typeName: field.name }
    }
    this.#end(field.options)
    return { ...field, ...describeType(type) }
  }

  #map(generated: Message[]): Field {
    this.#expect('map', '<')
    const key = this.#take(MAP_KEY, 'the type of a key')
    this.#expect(',')
    const value = this.#path()
    this.#expect('>')
    const map = this.#numbered()
    this.#end(map.options)
    const field = Object.entries({ key, value }).map(([name, type], at) => ({
      name,
      number: at + 1,
      label: 'LABEL_OPTIONAL',
      options: [],
      ...describeType(type)
    }))
    generated.push({ ...newMessage(entryName(map.name)), field, options: [{ name: 'map_entry', value: 'true' }] })
    return { ...map, label: 'LABEL_REPEATED', typeName: entryName(map.name), isMap: true }
  }

  #enum(): Enum {
    const declaration: Enum = { ...newDeclaration(this.#name()), value: [] }
    this.#block(declaration.options, () => {
      if (this.#skip('reserved')) return this.#reserved(declaration, 0)
      const value = this.#numbered()
      declaration.value.push(value)
      return this.#end(value.options)
    })
    return declaration
  }

  #service(): File['service'][number] {
    const service = { name: this.#name(), options: [], method: [] as Method[] }
    const side = () => {
      this.#expect('(')
      const found = [this.#skip('stream') || undefined, this.#path()] as const
      this.#expect(')')
      return found
    }
    let hasTypes = false
    this.#block(service.options, () => {
      if (this.#declaration(newMessage(''), [])) {
        hasTypes = true
        return
      }
      this.#expect('rpc')
      const method = { name: this.#name(), options: [] }
      const [clientStreaming, inputType] = side()
      this.#expect('returns')
      const [serverStreaming, outputType] = side()
      this.#end(method.options)
      service.method.push({ ...method, clientStreaming, inputType, serverStreaming, outputType })
    })
    this.#isPartial ||= hasTypes
    return hasTypes ? { ...service, method: [] } : service
  }

  #numbered(): Enum['value'][number] {
    const name = this.#name()
    this.#expect('=')
    return { name, number: this.#integer(), options: this.#brackets() }
  }

  #reserved(declaration: Declaration, beyond: number): void {
    const { reservedName, reservedRange } = declaration
    const from = this.#at
    this.#list(() =>
      /^[\d-]/.test(this.#peek())
        ? reservedRange.push(this.#range(beyond))
        : reservedName.push(
            this.#syntax === 'editions' && NAME.test(this.#peek()) ? this.#name() : String(unquote(this.#string()))
          )
    )
    const words = this.#tokens.slice(from, this.#at).map(([word]) => (STRING.test(word) ? quote(unquote(word)) : word))
    declaration.reservedLists ??= []
    declaration.reservedLists.push(words.map((word, at) => (at === 0 || word === ',' ? word : ` ${word}`)).join(''))
    this.#isPartial ||= this.#peek() !== ';'
    this.#end(this.#brackets())
  }

  #range(beyond: number): Range {
    const start = this.#integer()
    if (!this.#skip('to')) return { start, end: start + beyond }
    return {
      start,
      end: beyond + this.#integer([INT_MAX, FIELD_NUMBER_MAX][beyond])
    }
  }

  #optionStatement(options: Option[]): boolean {
    if (this.#peek(1) === '=' || !this.#skip('option')) return false
    for (const option of this.#option()) options.push(option)
    // Registries have stored files without this semicolon.
    this.#skip(';')
    return true
  }

  #brackets(): Option[] {
    if (!this.#skip('[')) return []
    const options = this.#list(() => this.#option()).flat()
    this.#expect(']')
    return options
  }

  #option(): Option[] {
    let name = ''
    do {
      const isCustom = this.#skip('(')
      name += isCustom ? `(${this.#path()})` : this.#take(/^[\w.]+$/, 'the name of an option')
      if (isCustom) this.#expect(')')
    } while (this.#peek() === '(' || this.#peek().startsWith('.'))
    if (name.split('.').length > DEPTH_MAX) this.#fail('a shorter name')
    this.#expect('=')
    return this.#values(name)
  }

  #values(name: string): Option[] {
    if (!this.#skip('[')) return [{ name, value: this.#value() }]
    const items = this.#list(() => (this.#peek() === ']' ? [] : { name, value: this.#value(), isItem: true }))
    this.#expect(']')
    return items.flat()
  }

  #value(): Option['value'] {
    if (STRING.test(this.#peek())) return this.#string()
    if (this.#peek() !== '{') return this.#take(/^[+-]?[\w.]+(?:(?<=e)[+-]\d+)?$/i, 'a value')
    const fields: Option[][] = []
    this.#block(undefined, () => {
      let extension = ''
      if (this.#skip('[')) {
        while (!this.#skip(']')) extension += this.#take(/^[\w./-]+$/, 'the name of an extension')
      }
      const name = extension ? `(${extension})` : this.#name()
      this.#skip(':')
      fields.push(this.#values(name))
      this.#skip(',')
    })
    return fields.flat()
  }

  #end(options: Option[]): void {
    if (this.#peek() === '{') this.#block(options, () => this.#fail('an option'))
    else this.#expect(';')
  }

  #block(options: Option[] | undefined, statement: () => unknown): void {
    this.#expect('{')
    if (++this.#depth > DEPTH_MAX) throw new Error(`it is nested deeper than ${DEPTH_MAX} levels`)
    while (!this.#skip('}')) {
      if (!this.#skip(';') && !(options && this.#optionStatement(options))) statement()
    }
    this.#depth--
  }

  #list<T>(item: () => T): T[] {
    const items = [item()]
    while (this.#skip(',')) items.push(item())
    return items
  }

  #string(): string {
    const parts = [this.#take(STRING, 'a string')]
    while (STRING.test(this.#peek())) parts.push(this.#take(STRING, 'a string'))
    return parts.length === 1 && parts[0].startsWith('"') ? parts[0] : quote(Buffer.concat(parts.map(unquote)))
  }

  #integer(max = FIELD_NUMBER_MAX): number {
    const value = /^(max|Max|MAX)$/.test(this.#peek()) ? max : Number(parseInteger(this.#peek()))
    if (value !== (value | 0) && value !== value >>> 0) this.#fail('a number of 32 bits')
    this.#at++
    return value
  }

  /** A long name may be broken at its dots. */
  #path(): string {
    const parts: string[] = []
    do parts.push(this.#take(/^[\w.-]+$/, 'a name'))
    while (parts.at(-1)?.endsWith('.') || this.#peek().startsWith('.'))
    const path = parts.join('')
    return path.length <= NAME_LENGTH_MAX && PATH.test(path) ? path : this.#fail('a valid name before it')
  }

  #name(): string {
    return this.#take(NAME, 'a name')
  }

  #take(pattern: RegExp, wanted: string): string {
    return pattern.test(this.#peek()) ? this.#tokens[this.#at++][0] : this.#fail(wanted)
  }

  #expect(...tokens: string[]): void {
    for (const token of tokens) {
      if (!this.#skip(token)) this.#fail(`'${token}'`)
    }
  }

  #skip(token: string): boolean {
    if (this.#peek() !== token) return false
    this.#at++
    return true
  }

  #peek(ahead = 0): string {
    return this.#tokens[this.#at + ahead]?.[0] ?? ''
  }

  #fail(wanted: string): never {
    const line = this.#text.slice(0, this.#tokens[this.#at]?.index).split('\n').length
    throw new Error(
      `line ${line} ${this.#peek() ? `has '${this.#peek().slice(0, 100)}'` : 'ends'}, and needs ${wanted}`
    )
  }
}
