// Records whose shape evolves at random, as far as the registry accepts it. A target has each record.
import assert from 'node:assert/strict'
import { SchemaRegistry } from '@odradek/schema-registry'
import type { Kafka } from 'odradek'
import type { Dice } from './dice.ts'
import { type History, type RawRecord, type TableView, Topic } from './history.ts'
import { type Row, show } from './meaning.ts'
import {
  allFields,
  type Datum,
  type Field,
  findDifference,
  hasField,
  type Member,
  plainDatum,
  type RecordFormat,
  Shapes
} from './shapes.ts'

const INCOMPATIBLE = 409

interface Options {
  readonly name: string
  readonly dice: Dice
  readonly format: RecordFormat
  readonly registryUrl: string
  readonly producer: ReturnType<Kafka['producer']>
  readonly note: (step: string) => void
}

interface Version {
  readonly fields: readonly Field[]
  /** The first bytes of a record, with the id of its schema. */
  readonly head: Buffer
}

export class SchemaHistory implements History {
  readonly topic: Topic
  readonly isKeyed = false
  readonly targets: History['targets']
  readonly #options: Options
  readonly #shapes: Shapes
  readonly #registry: SchemaRegistry
  readonly #counter: Field
  readonly #sent: { readonly members: readonly Member[] }[] = []
  /** The newest is the last. */
  readonly #versions: Version[] = []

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
    if (hasFreeForm) this.targets = ['iceberg']
    else this.targets = format.registry ? ['iceberg', 'jdbc', 'avro', 'parquet'] : ['iceberg', 'jdbc']
  }

  async step(): Promise<void> {
    const { dice, format, note } = this.#options
    const last = this.#versions.at(-1)
    await this.#offer(last === undefined ? this.#shapes.newFields() : this.#shapes.evolve(last.fields))

    // A producer that was not updated may still write an earlier version.
    const versions = Array.from({ length: 1 + dice.below(3) }, () => this.#versions[this.#versions.length - 1])
    if (dice.oneIn(3)) versions.push(dice.pick(this.#versions))

    const records: RawRecord[] = []
    for (const { fields, head } of versions) {
      const given = String(this.#sent.length)
      const n = {
        field: this.#counter,
        datum: { kind: 'scalar', type: format.counter, given, meaning: `number ${given}` }
      } as const
      const datum = { kind: 'record', members: [n, ...this.#shapes.drawMembers(fields)] } as const
      note(show(plainDatum(datum)))
      this.#sent.push(datum)
      records.push({ key: null, value: Buffer.concat([head, format.encode(datum)]) })
    }
    await this.topic.send(records)
  }

  pickSecret(dice: Dice): Field | undefined {
    const fields = this.#versions.at(-1)?.fields.filter(({ shape }) => shape.kind !== 'choice') ?? []
    return this.#options.format.hasRenames && fields.length > 0 ? dice.pick(fields) : undefined
  }

  checkTable({ rows, followsRenames, secret }: Omit<TableView, 'warnings'>, leftOut: readonly string[] = []): void {
    const numbers = this.#sent.map((_, n) => `number ${n}`)
    assert.deepEqual(rows.map(({ n }) => n).sort(), numbers.toSorted(), 'the target has other records than the topic')

    // A sink may drop only the fields that a later version has removed.
    // The converter adds a number to the name of a oneof.
    const reported = leftOut.map((name) => name.replace(/_\d+$/, ''))
    const isDropped = (field: Field): boolean =>
      reported.includes(field.name) && !hasField(this.#versions[this.#versions.length - 1].fields, field)

    // A field with a former name of a left-out one is left out too, and stays so after its own renames.
    const secretNames = new Set(secret)
    const hasSecretName = ({ names }: Field): boolean => names.some((name) => secretNames.has(name))
    for (const field of this.#versions.flatMap(({ fields }) => fields)) {
      if (hasSecretName(field)) for (const name of field.names) secretNames.add(name)
    }
    const mayBeLeftOut = (field: Field): boolean => isDropped(field) || hasSecretName(field)
    const rules = { followsRenames, mayBeLeftOut, hasSchema: this.#options.format.registry !== undefined }
    for (const row of rows) {
      const { members } = this.#sent[numbers.indexOf(String(row.n))]
      const datum: Datum = { kind: 'record', members: members.filter(({ field }) => field.names !== secret) }
      const difference = findDifference(datum, row, rules)
      assert.ok(difference === undefined, `in the record with the ${row.n}, ${difference}`)
    }
  }

  checkLog(rows: readonly Row[], leftOut: readonly string[]): void {
    this.checkTable({ rows, followsRenames: false }, leftOut)
  }

  /** Makes the fields those of the next records, unless the registry refuses them. */
  async #offer(fields: readonly Field[]): Promise<void> {
    const { format, name, note } = this.#options
    const head = Buffer.alloc(format.registry === undefined ? 0 : 5)
    if (format.registry !== undefined) {
      const { schemaType } = format.registry
      const schema = format.registry.schema([this.#counter, ...fields])
      const id = await this.#registry.register(`${name}-value`, { schemaType, schema }).catch((error) => {
        if (error.status !== INCOMPATIBLE) throw error
      })
      if (id === undefined) return

      // A new field may happen to give the text of an earlier version. No record could tell the two apart.
      head.writeInt32BE(id, 1)
      const earlier = this.#versions.find((version) => version.head.equals(head))
      if (earlier && !allFields(fields).every((field) => hasField(earlier.fields, field))) return
      note(schema)

      // The registry has no later version that lacks a field, so its number is not free.
      if (earlier) return void this.#versions.push({ fields, head })
    }
    this.#shapes.accept(fields)
    this.#versions.push({ fields, head })
  }
}
