// All processing of schema source. A job and its outcome are plain data, so another process can run the job.
import { hash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { errorText } from '@odradek/base'
import type { FormatOptions, Import, Parse, Parsed, Reason, TextOptions } from './formats/format.ts'

const LOADERS: Readonly<Record<string, () => Promise<{ parse: Parse }>>> = {
  AVRO: () => import('./formats/avro.ts'),
  JSON: () => import('./formats/json-schema.ts'),
  PROTOBUF: () => import('./formats/protobuf.ts')
}
const RECENT_MAX = 3

export interface Texts {
  readonly schemaType: string
  readonly schema: string
  readonly imports: readonly Import[]
  readonly traits?: FormatOptions
}

export type Question =
  | ({ readonly kind: 'canonical' } & TextOptions)
  | { readonly kind: 'identity'; readonly normalize: boolean }
  | { readonly kind: 'validate'; readonly isLenient: boolean }
  | { readonly kind: 'formatted'; readonly format: string }
  | { readonly kind: 'compare' }

export interface Results {
  readonly canonical: string
  readonly identity: string
  readonly validate: undefined
  readonly formatted: string | undefined
  readonly compare: Reason[]
}

export interface Job {
  readonly question: Question
  /** One schema, or the reader and the writer of a comparison. */
  readonly schemas: readonly Texts[]
}

export interface Outcome {
  readonly result?: Results[keyof Results]
  readonly failure?: string
}

export class Jobs {
  readonly #parsers = new Map<string, Parse>()
  /** Recently parsed schemas, because the consecutive steps of a registration need the same few schemas. */
  #recent: { readonly texts: Texts; readonly parsed: Parsed }[] = []

  /** Loads the library of a format. False if there is no such format. */
  async load(schemaType: string): Promise<boolean> {
    if (!Object.hasOwn(LOADERS, schemaType)) return false
    if (!this.#parsers.has(schemaType)) this.#parsers.set(schemaType, (await LOADERS[schemaType]()).parse)
    return true
  }

  run(job: Job): Outcome {
    try {
      return { result: this.#result(job) }
    } catch (error) {
      return { failure: errorText(error) }
    }
  }

  #result({ question, schemas }: Job): Outcome['result'] {
    const [parsed, writer] = schemas.map((texts) => this.#parse(texts))
    const [{ traits }] = schemas
    switch (question.kind) {
      case 'canonical':
        return parsed.canonical({ form: traits?.storesConfluentText ? 'stored' : 'own', ...question })
      case 'identity':
        return hash('sha256', parsed.identity(question))
      case 'validate':
        return void parsed.validate(question)
      case 'formatted':
        return parsed.formatted(question.format, traits)
      case 'compare':
        return parsed.reasonsNotToRead(writer, traits)
    }
  }

  #parse(texts: Texts): Parsed {
    const parse = this.#parsers.get(texts.schemaType)
    if (parse === undefined) throw new Error('its format is not loaded: try again')
    const known = this.#recent.find((each) => isDeepStrictEqual(each.texts, texts))
    const used = known ?? { texts, parsed: parse(texts.schema, texts.imports, texts.traits) }
    this.#recent = [used, ...this.#recent.filter((each) => each !== used)].slice(0, RECENT_MAX)
    return used.parsed
  }
}
