// Odradek's schema registry with unmodified clients for Python, Node.js and Go, and its verdicts beside those of Apache
// Avro's Java library.
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { test } from 'node:test'
import { startKafka } from 'odradek'
import { parse } from '../../packages/services/registry-server/src/formats/avro.ts'
import { runProcess } from '../support/java-tools.ts'
import {
  apicurioJar,
  builtGo,
  compiledJava,
  pythonWithClients,
  registryClientsFolder,
  repositoryRoot,
  toolchain
} from '../support/toolchains.ts'

test("Confluent's serializers for Python register, find and read schemas", async (t) => {
  const python = toolchain(t, 'Python', () => pythonWithClients('requirements-schema.txt'))
  if (python === undefined) return
  await using kafka = await startKafka({ schemaRegistry: true })
  const script = join(repositoryRoot, 'test/support/python/registry_client.py')
  const { stdout, stderr } = await runProcess(python, [script, kafka.schemaRegistryUrl])
  assert.equal(stdout.trim(), 'done', stderr)
})

test("Confluent's and KafkaJS's clients for Node.js write and read each format", async (t) => {
  const folder = toolchain(t, 'The clients for Node.js', registryClientsFolder)
  if (folder === undefined) return
  await using kafka = await startKafka({ schemaRegistry: true })
  const script = join(repositoryRoot, 'test/package/registry-clients.cjs')
  const { stdout, stderr } = await runProcess(process.execPath, [script, folder, kafka.schemaRegistryUrl])
  assert.equal(stdout.trim(), 'done', stderr)
})

test("franz-go's client registers, configures and deletes", async (t) => {
  const program = toolchain(t, 'Go', () => builtGo('registry'))
  if (program === undefined) return
  await using kafka = await startKafka({ schemaRegistry: true })
  const { stdout, stderr } = await runProcess(program, [kafka.schemaRegistryUrl])
  const lines = [
    '1 2 "long"',
    '1',
    'false',
    'FULL FULL READWRITE',
    'PROTOBUF go-outer',
    '[1 2]',
    '2',
    '[1 2]',
    'true 40401'
  ]
  assert.deepEqual(stdout.trimEnd().split('\n'), lines, stderr)
})

/** The same seed gives the same schema, except at the choices with the numbers in `changed`. */
function generate(seed: number, ...changed: number[]): string {
  let choices = 0
  let names = 0
  const pick = <T>(...items: T[]): T => {
    const mixed = Math.abs(Math.sin(seed * 1000 + ++choices)) * 1e6
    return items[(Math.floor(mixed) + (changed.includes(choices) ? 1 + (seed % 3) : 0)) % items.length]
  }
  const named = (type: string) => {
    const name = `N${names++}`
    return {
      type,
      ...pick<object>({ name }, { name, namespace: 'b', doc: 'd' }, { name: `${name}x`, aliases: [name] })
    }
  }
  const primitive = () =>
    pick<unknown>('int', 'long', 'float', 'double', 'string', 'bytes', { type: 'int', logicalType: 'date' })
  const field = (name: string, depth: number) => ({
    ...pick<object>({ name }, { name }, { name: `${name}2`, aliases: [name] }, { name: `${name}3`, extra: 1 }),
    ...pick<() => object>(
      () => ({ type: type(depth) }),
      () => ({ type: ['null', type(depth, false)], default: null })
    )()
  })
  const type = (depth: number, mayBeUnion = true): unknown =>
    depth === 0
      ? primitive()
      : pick<() => unknown>(
          primitive,
          () => ({ type: 'array', items: type(depth - 1) }),
          () => ({ type: 'map', values: type(depth - 1) }),
          () => ({
            ...named('enum'),
            symbols: pick(['A'], ['A', 'B'], ['B', 'A', 'C']),
            default: pick('A', undefined)
          }),
          () => ({ ...named('fixed'), size: pick(1, 2) }),
          () => ({ ...named('record'), fields: [field('p', depth - 1), field('q', depth - 1)] }),
          () => (mayBeUnion ? [primitive(), pick('null', 'boolean', 'a.Root')] : 'a.Root')
        )()
  return JSON.stringify({ type: 'record', name: 'a.Root', fields: [field('x', 2), field('y', 2)] })
}

test('the verdicts and the texts of generated Avro schemas are those of Java', async (t) => {
  const classPath = toolchain(t, 'Apache Avro', () => {
    const jars = ['org.apache.avro.avro-1*', 'com.fasterxml.jackson.core.*', 'org.slf4j.slf4j-api*']
    return compiledJava(
      'AvroVerdicts',
      globSync(jars.map((jar) => join(dirname(apicurioJar()), 'lib/main', jar))).join(delimiter)
    )
  })
  if (classPath === undefined) return
  // Some rules show only when two neighbouring choices change, such as the symbols and the default of an enum.
  const pairs = Array.from({ length: 1500 }, (_, seed) => {
    const at = 1 + (seed % 11)
    return [[at], [at, at + 1]].map((changed) => [generate(seed), generate(seed, ...changed)])
  })
    .flat()
    .flatMap((pair) => [pair, pair.toReversed()])
  const stdin = pairs.map((pair) => `${pair.join('\t')}\n`).join('')
  const { stdout, stderr } = await runProcess('java', ['-cp', classPath, 'AvroVerdicts'], { stdin })
  const lines = stdout.trimEnd().split('\n')
  assert.equal(lines.length, pairs.length, stderr)
  pairs.forEach((pair, index) => {
    const [reader, writer] = pair.map((text) => parse(text, []))
    reader.validate()
    const verdict = reader.reasonsNotToRead(writer).length === 0 ? 'COMPATIBLE' : 'INCOMPATIBLE'
    assert.equal(`${verdict}\t${reader.canonical({ normalize: false })}`, lines[index])
  })
  const compatible = lines.filter((line) => line.startsWith('COMPATIBLE')).length
  t.diagnostic(`${compatible} of ${pairs.length} pairs are compatible`)
  assert.ok(compatible > 1000 && compatible < 5000)
})
