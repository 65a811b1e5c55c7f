// Recognises input that another tool must render first: ciphertext, templates, placeholders and Kustomize overlays.
//
// Invariant: a source is never applied in place of its result. A source that cannot affect a declared resource, such as
// the encrypted Secret of a database in the same folder, is not an error. No message quotes the input.
import { dirname } from 'node:path'
import { type Document, type Range, visit } from 'yaml'
import type { Place, Problem } from '../declarations.ts'
import type { Field } from './field.ts'
import { findTransformer, isKustomization } from './kustomization.ts'

export type Input =
  /** A template is often invalid YAML, so it is recognised before syntax errors are reported. */
  | { readonly type: 'text'; readonly file: string; readonly text: string; readonly documents: readonly Document[] }
  | { readonly type: 'document'; readonly document: Field; readonly all: readonly Field[] }
  /** A document that will be applied. */
  | { readonly type: 'resource'; readonly document: Field }
  /** A password from a Secret. */
  | { readonly type: 'secret'; readonly secret: Field; readonly place: Place; readonly value: string }
  /** A password from any source, including a file or variable, in which any plain text is valid. */
  | { readonly type: 'password'; readonly place: Place; readonly value: string }
  /** A Secret that a user needs, and that neither the files nor the environment provide. */
  | { readonly type: 'missing secret'; readonly name: string; readonly all: readonly Field[] }

interface Format {
  readonly what: string
  readonly pattern: RegExp
  command(file: string): string
}

const format = (what: string, pattern: RegExp, tool: string): Format => {
  return { what, pattern, command: (file) => tool.replace('FILE', () => quote(file)) }
}

const SOPS = format('encrypted with SOPS', /\bENC\[AES256_GCM,/, 'sops --decrypt FILE')
const CIPHERTEXTS = [
  SOPS,
  format('encrypted with Ansible Vault', /^\s*\$ANSIBLE_VAULT;/, 'ansible-vault view FILE'),
  format('encrypted with age', /^\s*-----BEGIN AGE ENCRYPTED FILE-----/, 'age --decrypt -i KEY FILE'),
  format('encrypted with PGP', /^\s*-----BEGIN PGP MESSAGE-----/, 'gpg --decrypt FILE')
]
const SECRET_REFERENCES = [
  format('a placeholder', /<path:[^#>]+#[^>]+>/, 'argocd-vault-plugin generate FILE'),
  format('a placeholder', /^(secret)?ref\+\w+:\/\//, 'vals eval -f FILE'),
  format('a placeholder', /^op:\/\/[^/]+\//, 'op inject -i FILE')
]
const HELM = format('a template', /\{\{.*\}\}/s, 'helm template .')
const JINJA = format('a template', /^[ \t]*\{%/gm, 'jinja2 FILE')
const YTT = format('a template', /#@(?: (?:load\(|data\.values|if |for |def )|overlay\/)/g, 'ytt -f FILE')
const VARIABLE = format('a placeholder', /\$\{[^}]+\}|\$\(\w+\)|^\$[A-Z][A-Z\d_]+$/, 'envsubst < FILE')

const ANYWHERE = [...CIPHERTEXTS, ...SECRET_REFERENCES]
const IN_FIELDS = [...ANYWHERE, HELM, VARIABLE]
/** Connect resolves `${provider:key}`, and connectors have their own templates, such as `${topic}` and `{{key}}`. */
const IN_CONNECTOR_CONFIG = [
  ...ANYWHERE,
  { ...HELM, pattern: /\{\{[^}]*\.(Values|Release|Chart)\./ },
  { ...VARIABLE, pattern: /\$\{[A-Z][A-Z\d]*(_[A-Z\d_]+(:?[-=][^}]*)?|:[-=][^}]*)\}|^\$\{[A-Z]+\}$/ }
]
/** A random password can contain any character, so these patterns are narrow. */
const IN_SECRETS = [
  { ...HELM, pattern: /^\$?\{\{[-\s.$("A-Za-z_].*\}\}$|\{\{ .* \}\}/s },
  {
    ...VARIABLE,
    pattern:
      /^\$(\{[A-Za-z_][\w.-]*([:=?][^}]*)?\}|\([A-Za-z_]\w*\)|[A-Z][A-Z\d]*_[A-Z\d_]+|PASSWORD)$|\$\{[A-Z][A-Z\d_]{2,}\}/
  },
  format('a placeholder', /^(<[a-z]+\d*([ _-][\w -]*)?>|#\{[\w.]+\}#?|vault:\S+#\w+)$/i, 'YOUR_RENDERER FILE')
]
const SUBSTITUTE = 'kustomize.toolkit.fluxcd.io/substitute'
const SECRET_SOURCES = ['SealedSecret', 'ExternalSecret', 'VaultStaticSecret', 'OnePasswordItem']

/** Returns a problem that includes the command to render the input, or undefined if the input can be used as it is. */
export function findUnrendered(input: Input): Problem | undefined {
  switch (input.type) {
    case 'text':
      return checkText(input)
    case 'document':
      return checkDocument(input.document, input.all)
    case 'resource':
      return checkResource(input.document)
    case 'secret':
      return checkSecret(input)
    case 'password': {
      const found = ANYWHERE.find(({ pattern }) => pattern.test(input.value))
      const advice = `pass the plain text, which ${found?.command('FILE')} prints`
      return found && { place: input.place, text: `the password is ${found.what}: ${advice}` }
    }
    case 'missing secret':
      return checkSecretSources(input.name, input.all)
  }
}

function toProblem(place: Place, { what, command }: Omit<Format, 'pattern'>): Problem {
  const pipeline = `${command(place.file)} | odradek apply -`
  return { place, text: `this is ${what}: apply the rendered output instead, as in ${pipeline} [OTHER_FILES]` }
}

function quote(path: string): string {
  if (path === 'standard input') return 'FILE'
  return /^[\w./\\:-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`
}

function checkValue(value: string, place: Place, formats: readonly Format[]): Problem | undefined {
  const found = formats.find(({ pattern }) => pattern.test(value))
  return found && toProblem(place, found)
}

const isLiteral = (document: Field): boolean =>
  document.get('metadata').get('annotations').get(SUBSTITUTE).text() === 'disabled'

function checkSecret({ secret, place, value }: Extract<Input, { type: 'secret' }>): Problem | undefined {
  const certain = checkValue(value.trim(), place, ANYWHERE)
  if (certain !== undefined || isLiteral(secret)) return certain

  const likely = checkValue(value.trim(), place, IN_SECRETS)
  const advice = `If it is the real password, annotate the Secret with ${SUBSTITUTE}: disabled`
  return likely && { place, text: `${likely.text}. ${advice}` }
}

function checkText({ file, text, documents }: Extract<Input, { type: 'text' }>): Problem | undefined {
  // Whether a SOPS document matters is decided later. The binary, dotenv and INI forms have no such documents.
  const opaqueSops = { ...SOPS, pattern: /^\{\s*"data":\s*"ENC\[AES256_GCM,|\n(sops_)?mac *= *ENC\[AES256_GCM,/ }
  const encrypted = checkValue(text, { file }, CIPHERTEXTS.with(0, opaqueSops))
  if (encrypted !== undefined) return encrypted

  const matches = [JINJA, YTT, { ...HELM, pattern: /^(?:[^#\n"'{]*[ \t-])?\{\{/gm }].flatMap((found) =>
    Array.from(text.matchAll(found.pattern), (match) => ({ found, offset: match.index + match[0].length - 2 }))
  )
  const strings: Range[] = []
  for (const document of matches.length === 0 ? [] : documents) {
    visit(document, { Scalar: (_, { type, range }) => void (type !== 'PLAIN' && range && strings.push(range)) })
  }

  const match = matches.find(({ offset }) => !strings.some(([start, end]) => start <= offset && offset < end))
  return match && toProblem({ file, line: text.slice(0, match.offset).split('\n').length }, match.found)
}

function checkDocument(document: Field, all: readonly Field[]): Problem | undefined {
  const kind = document.get('kind')
  if (/(^|[/\\])Chart\.yaml$/.test(document.place.file) && kind.isAbsent) {
    return toProblem(document.place, {
      what: 'a Helm chart',
      command: (file) => `helm template ${quote(dirname(file))}`
    })
  }

  const transformer = isKustomization(document) ? findTransformer(document, all) : undefined
  if (transformer !== undefined) {
    const command = (file: string) => `kubectl kustomize ${quote(dirname(file))}`
    return toProblem(document.get(transformer).place, { what: `a kustomization with ${transformer}`, command })
  }

  if (isEncryptedSecret(document)) return undefined
  if (kind.isAbsent) return document.get('sops').isMap ? toProblem(document.place, SOPS) : undefined
  return checkValue(kind.text() ?? '', kind.place, IN_FIELDS)
}

/** By default, SOPS encrypts every value, including the kind and name. The keys still distinguish a Secret. */
export function isEncryptedSecret(document: Field): boolean {
  const hasData = document.get('data').isMap || document.get('stringData').isMap
  return hasData && SOPS.pattern.test(document.get('metadata').get('name').text() ?? '')
}

function checkResource(document: Field): Problem | undefined {
  if (document.get('sops').isMap) return toProblem(document.place, SOPS)

  const metadata = document.get('metadata')
  const isConnector = document.get('kind').text() === 'KafkaConnector'
  const selectFormats = (name: string): readonly Format[] => {
    // The password in `authentication` is a reference, and is checked when it is resolved.
    if (isLiteral(document) || ['schema', 'authentication', 'template'].includes(name)) return CIPHERTEXTS
    return isConnector && name === 'config' ? IN_CONNECTOR_CONFIG : IN_FIELDS
  }

  for (const [name, field] of [['name', metadata.get('name')] as const, ...document.get('spec').entries()]) {
    for (const { value, place } of field.strings()) {
      const problem = checkValue(value, place, selectFormats(name))
      if (problem !== undefined) return problem
    }
  }
  return undefined
}

function checkSecretSources(name: string, all: readonly Field[]): Problem | undefined {
  for (const document of all) {
    const kind = document.get('kind').text() ?? ''
    if (!SECRET_SOURCES.includes(kind)) continue

    const names = [document.get('spec').get('target').get('name'), document.get('metadata').get('name')]
    if (!names.some((each) => each.text() === name)) continue

    const what = `the ${kind} from which Kubernetes creates the Secret ${name}`
    return toProblem(document.place, { what, command: () => `kubectl get secret ${quote(name)} -o yaml` })
  }

  const encrypted = all.find(isEncryptedSecret)
  return encrypted && toProblem(encrypted.place, SOPS)
}
