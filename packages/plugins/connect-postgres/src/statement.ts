// A statement for `pg` that applies settings first, in the same implicit transaction and the same round trip. The driver
// sends a statement with parameters only on its own, so this uses its interface for custom queries.

export type Text = string | null

/** A column of a result. The table's id is 0 for an expression, and a domain has the id of its base type. */
export interface ResultColumn {
  readonly name: string
  readonly tableID: number
  readonly columnID: number
  readonly dataTypeID: number
  readonly dataTypeModifier: number
}

export interface Result {
  readonly rows: Text[][]
  readonly fields: readonly ResultColumn[]
}

export interface Statement {
  readonly text: string
  readonly values: readonly Text[]
}

/** The messages of PostgreSQL's protocol, as `pg` sends them. */
interface Wire {
  readonly stream: { cork(): void; uncork(): void }
  query(text: string): void
  parse(message: { text: string }): void
  bind(message: { values: readonly Text[] }): void
  describe(message: { type: 'P' }): void
  execute(message: object): void
  sync(): void
  sendCopyFromChunk(chunk: Buffer): void
  endCopyFrom(): void
}

/** The driver returns a custom query itself, so the query is also the promise of its last statement's result. */
export function customQuery(
  { text, values }: Statement,
  { before = '', input }: { readonly before?: string; readonly input?: Buffer }
): Statement & Promise<Result> {
  const { promise, resolve, reject } = Promise.withResolvers<Result>()
  let current: Result = { rows: [], fields: [] }
  let last = current

  return Object.assign(promise, {
    text,
    values,
    submit(wire: Wire): void {
      if (values.length === 0) {
        wire.query(`${before};${text}`)
        return
      }

      wire.stream.cork()
      for (const statement of [
        { text: before, values: [] },
        { text, values }
      ]) {
        wire.parse({ text: statement.text })
        wire.bind({ values: statement.values })
        wire.describe({ type: 'P' })
        wire.execute({})
      }
      wire.sync()
      wire.stream.uncork()
    },
    handleRowDescription({ fields }: Pick<Result, 'fields'>): void {
      current = { rows: [], fields }
    },
    handleDataRow({ fields }: { fields: Text[] }): void {
      current.rows.push(fields)
    },
    handleCommandComplete(): void {
      last = current
      current = { rows: [], fields: [] }
    },
    handleCopyInResponse(wire: Wire): void {
      if (input !== undefined) wire.sendCopyFromChunk(input)
      wire.endCopyFrom()
    },
    handleEmptyQuery(): void {},
    handleError: reject,
    handleReadyForQuery: () => resolve(last)
  })
}
