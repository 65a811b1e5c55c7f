// The codes of errors, with their causes and remedies.
import { members } from './doc-comments.ts'
import { code, page, table } from './markdown.ts'

const FILE = 'foundation/base/src/error-codes.ts'

const INTRODUCTION = `An operational failure is an \`OdradekError\`. Test its \`code\` and \`reason\`, which are stable across releases. Do not match its \`message\`, whose wording can change.
\`retriable\` indicates whether a retry can succeed, and \`cause\` holds the underlying error.

Clients throw the subclass \`KafkaError\`. Its \`code\` can also be the name of a Kafka protocol error, such as \`TOPIC_ALREADY_EXISTS\`, and \`errorCode\` is that error's number.
An \`AssertionError\` indicates a bug in Odradek.`

const REASONS = `Where one code has several causes, an error can also have a \`reason\`, with its fields in \`details\`. \`hasReason(error, 'SETTING_INVALID')\`, exported by \`odradek\`,
tests for a reason and narrows the type of \`details\`. The \`reason\` of a \`RegistryError\` is different: it is the registry's own message, so test its \`errorCode\` instead.`

export function errorsPage(): string {
  const operational = members(FILE, 'OperationalCodes').map(({ name, doc }) => [
    code(name),
    doc.replace(' Remedy:', '')
  ])
  const ofClients = members(FILE, 'ClientCodes').map(({ name, doc }) => [code(name), doc])
  const reasons = members('foundation/base/src/error-reasons.ts', 'ErrorReasons').map(({ name, doc }) => [
    code(name),
    doc
  ])
  return page('Error codes', INTRODUCTION, {
    Everywhere: table(['code', 'cause and remedy'], operational),
    'Only in clients': table(['code', 'when'], ofClients),
    Reasons: `${REASONS}\n\n${table(['reason', 'meaning, and fields of `details`'], reasons)}`
  })
}
