// The descriptor of a .proto file with the bytes that Confluent's registry returns for `format=serialized`. It describes
// the same messages in the same order as the standard descriptor, but stays closer to the source.
import {
  encodeFile,
  type Field,
  hasFlag,
  isMessage,
  listSymbols,
  type Message,
  type ProtobufModel,
  parseFile
} from '@odradek/schema-registry/protobuf-model'

/** For each part of a descriptor, the field numbers of the parts within it. */
const PARTS: Readonly<Record<string, Readonly<Record<number, string>>>> = {
  file: { 4: 'message' },
  message: { 3: 'message', 5: 'extensionRange', 8: 'oneof' }
}
/** The field number of the options of the parts that always have them. */
const OPTIONS: Readonly<Record<string, number>> = { extensionRange: 3, oneof: 2 }
const LENGTH_DELIMITED = 2

export function encodeConfluentDescriptor(text: string, model: ProtobufModel): string {
  const source = parseFile(text)
  const file = structuredClone(model.file)
  const written = new Map(listSymbols(source))
  for (const [name, message] of listSymbols(file)) {
    const original = written.get(name)
    if (isMessage(message) && isMessage(original)) rewrite(message, original, file.syntax === 'proto3')
  }
  restoreNames(file.extension, source.extension)
  for (const [at, service] of file.service.entries()) {
    for (const [index, method] of service.method.entries()) {
      const {
        inputType,
        outputType,
        clientStreaming = false,
        serverStreaming = false
      } = source.service[at].method[index]
      Object.assign(method, { inputType, outputType, clientStreaming, serverStreaming })
    }
  }
  sortOptions(file, model)
  return withEmptyOptions(Buffer.from(encodeFile(file, model), 'base64'), 'file').toString('base64')
}

/** Options are in the order of their field numbers. */
function sortOptions(file: ProtobufModel['file'], model: ProtobufModel): void {
  const sort = (kind: string, owners: readonly Pick<Field, 'options'>[]) => {
    const number = ({ name }: { name: string }) =>
      model.findField(`.google.protobuf.${kind}Options`, name.replace(/^(\([^)]*\)|\w+)\..*/, '$1'))?.number ?? 0
    for (const { options } of owners) options.sort((a, b) => number(a) - number(b))
  }
  sort('File', [file])
  sort('Field', file.extension)
  sort('Service', file.service)
  for (const { method } of file.service) sort('Method', method)
  for (const [, each] of listSymbols(file)) {
    sort(isMessage(each) ? 'Message' : 'Enum', [each])
    if (isMessage(each)) sort('Field', [...each.field, ...each.extension])
    else sort('EnumValue', each.value)
  }
}

/** Type names stay as they were written. */
function restoreNames(fields: Field[], originals: readonly Field[]): void {
  for (const [at, field] of fields.entries()) {
    const { typeName, extendee } = originals[at]
    Object.assign(field, { typeName, extendee })
  }
}

function rewrite(message: Message, original: Message, isProto3: boolean): void {
  restoreNames(message.field, original.field)
  restoreNames(message.extension, original.extension)

  const entries = new Map(
    message.nestedType.filter((each) => hasFlag(each, 'map_entry')).map((each) => [each.name, each])
  )
  for (const field of message.field) {
    const entry = field.label === 'LABEL_REPEATED' ? entries.get(field.typeName ?? '') : undefined
    if (entry !== undefined) {
      if (!field.name.includes('_')) entry.name = `${field.name}Entry`
      Object.assign(field, { type: undefined, typeName: entry.name })
    }
    const isImplicit = field.label === 'LABEL_OPTIONAL' && field.oneofIndex === undefined
    if (isImplicit && (isProto3 || hasFlag(message, 'map_entry'))) Object.assign(field, { label: undefined })
  }

  const rank = ({ oneofIndex, proto3Optional }: Field) =>
    (proto3Optional ? undefined : oneofIndex) ?? message.oneofDecl.length
  message.field.sort((a, b) => rank(a) - rank(b))
}

/** The fields of these parts are all varints or length-delimited. */
function withEmptyOptions(bytes: Buffer, part: string): Buffer {
  let at = 0
  const readVarint = (): number => {
    let value = 0
    for (let scale = 1, hasMore = true; hasMore; scale *= 128) {
      hasMore = bytes[at] > 127
      value += (bytes[at++] & 127) * scale
    }
    return value
  }

  const chunks: Buffer[] = []
  let lacksOptions = part in OPTIONS
  while (at < bytes.length) {
    const start = at
    const tag = readVarint()
    const length = readVarint() * Number((tag & 7) === LENGTH_DELIMITED)
    at += length
    const inner = PARTS[part]?.[tag >>> 3]
    if (tag >>> 3 === OPTIONS[part]) lacksOptions = false
    chunks.push(
      inner ? delimited(tag >>> 3, withEmptyOptions(bytes.subarray(at - length, at), inner)) : bytes.subarray(start, at)
    )
  }
  return Buffer.concat(lacksOptions ? [...chunks, delimited(OPTIONS[part], Buffer.alloc(0))] : chunks)
}

const varint = (value: number): number[] => (value < 128 ? [value] : [128 + (value & 127), ...varint(value >>> 7)])

const delimited = (number: number, bytes: Buffer): Buffer =>
  Buffer.concat([Buffer.of(number * 8 + LENGTH_DELIMITED, ...varint(bytes.length)), bytes])
