// Records whose shape evolves at random, as far as the registry accepts it. A copy has each record.
import assert from 'node:assert/strict'
import { SchemaRegistry } from '@odradek/schema-registry'
import type { Kafka } from 'odradek'
import type { Dice } from './dice.ts'
import { type History, type RawRecord, type TableView, Topic } from './history.ts'
import { type Row, show } from './meaning.ts'
import { type Datum, type Field, findDifference, plainDatum, type RecordFormat, Shapes } from './shapes.ts'

const INCOMPATIBLE = 409

interface Options {
  readonly name: string
  readonly dice: Dice
  readonly format: RecordFormat
  readonly registryUrl: string
  readonly producer: ReturnType<Kafka['producer']>
  readonly note: (step: string) => void
}

export class SchemaHistory implements History {
  readonly topic: Topic
  readonly isKeyed = false
  readonly copies: History['copies']
  readonly #options: Options
  readonly #shapes: Shapes
  readonly #registry: SchemaRegistry
  readonly #counter: Field
  readonly #sent: Datum[] = []
  #fields: readonly Field[] = []
  /** The first bytes of a record, with the id of its schema. */
  #head = Buffer.alloc(0)

  constructor(options: Options) {
    const { name, dice, format, registryUrl, producer } = options
    const hasFreeForm = format.freeForm.length > 0 && dice.oneIn(4)
    const types = Object.keys(format.scalars).filter((type) => hasFreeForm || !format.freeForm.includes(type))
    this.#options = options
    this.#shapes = new Shapes(dice, format, types)
    this.#registry = new SchemaRegistry({ url: registryUrl })
    this.#counter = { name: 'n', names: ['n'], number: 1, shape: { kind: 'scalar', type: format.counter } }

    const settings: Record<string, string> = format.registry
      ? { 'schema.registry.url': registryUrl, 'use.optional.for.nonrequired': 'true' }
      : { 'schemas.enable': 'false' }
    this.topic = new Topic(name, producer, { name: format.converter, settings })
    if (hasFreeForm) this.copies = ['iceberg']
    else this.copies = format.registry ? ['iceberg', 'jdbc', 'avro', 'parquet'] : ['iceberg', 'jdbc']
  }

  async step(): Promise<void> {
    const { dice, format, note } = this.#options
    await this.#offer(this.#sent.length === 0 ? this.#shapes.newFields() : this.#shapes.evolve(this.#fields))

    const records: RawRecord[] = []
    for (let left = 1 + dice.below(3); left > 0; left--) {
      const given = String(this.#sent.length)
      const n = {
        field: this.#counter,
        datum: { kind: 'scalar', type: format.counter, given, meaning: `number ${given}` }
      } as const
      const datum: Datum = { kind: 'record', members: [n, ...this.#shapes.drawMembers(this.#fields)] }
      note(show(plainDatum(datum)))
      this.#sent.push(datum)
      records.push({ key: null, value: Buffer.concat([this.#head, format.encode(datum)]) })
    }
    await this.topic.send(records)
  }

  checkTable({ rows, followsRenames }: Omit<TableView, 'warnings'>): void {
    const numbers = this.#sent.map((_, n) => `number ${n}`)
    assert.deepEqual(rows.map(({ n }) => n).sort(), numbers.toSorted(), 'the copy has other records than the topic')

    const rules = { followsRenames, hasSchema: this.#options.format.registry !== undefined }
    for (const row of rows) {
      const difference = findDifference(this.#sent[numbers.indexOf(String(row.n))], row, rules)
      assert.ok(difference === undefined, `in the record with the ${row.n}, ${difference}`)
    }
  }

  checkLog(rows: readonly Row[]): void {
    this.checkTable({ rows, followsRenames: false })
  }

  /** Makes the fields those of the next records, unless the registry refuses them. */
  async #offer(fields: readonly Field[]): Promise<void> {
    const { format, name, note } = this.#options
    if (format.registry !== undefined) {
      const { schemaType } = format.registry
      const schema = format.registry.schema([this.#counter, ...fields])
      const id = await this.#registry.register(`${name}-value`, { schemaType, schema }).catch((error) => {
        if (error.status !== INCOMPATIBLE) throw error
      })
      if (id === undefined) return

      note(schema)
      this.#head = Buffer.alloc(5)
      this.#head.writeInt32BE(id, 1)
    }
    this.#shapes.accept(fields)
    this.#fields = fields
  }
}
