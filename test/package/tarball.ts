// A project in which the package odradek is installed from its tarball. Each test process has its own copy.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { findPackageJSON } from 'node:module'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { VERSION } from '@odradek/base'
import { runProcess } from '../support/java-tools.ts'
import { copyFolder, findRunCopy, saveRunCopy, sharedBuild } from '../support/shared-build.ts'
import { repositoryRoot } from '../support/toolchains.ts'
import { installed, project, runIn } from './projects.ts'

export interface Manifest {
  readonly dependencies: Readonly<Record<string, string>>
}

const PROJECT_NAME = 'tarball'
const tsc = join(repositoryRoot, 'node_modules/typescript/bin/tsc')

export const packs = join(project, 'dist/packs')
export const tarballProject = join(project, PROJECT_NAME)

/** The path of a file in the project. */
export const file = (name: string): string => join(tarballProject, name)

/** Copies the build to `dist` in `project`, and installs the tarball. Returns the names of all its dependencies. */
export async function installTarball(): Promise<string[]> {
  cpSync(sharedBuild(), join(project, 'dist'), { recursive: true })
  // A registry has the dependencies of the package; here they come from the checkout, without a network.
  const { dependencies } = JSON.parse(readFileSync(join(project, 'dist/odradek/package.json'), 'utf8')) as Manifest
  // A development tool can push a dependency out of the top folder, so each is looked up from its dependent.
  const locate = (names: object, dependent: string): [string, string][] =>
    Object.keys(names).map((name) => [name, findPackageJSON(name, dependent) ?? assert.fail(name)])
  const manifests = new Map(locate(dependencies, join(repositoryRoot, 'package.json')))
  for (const manifest of manifests.values()) {
    const own = (JSON.parse(readFileSync(manifest, 'utf8')) as Partial<Manifest>).dependencies ?? {}
    for (const [name, path] of locate(own, manifest)) manifests.set(name, path)
  }
  const needed = [...manifests.keys()]
  const copy = findRunCopy(PROJECT_NAME)
  if (copy !== undefined) {
    copyFolder(copy, tarballProject)
    return needed
  }

  const pack = ['pack', '--ignore-scripts', '--pack-destination', project, ...manifests.values().map(dirname)]
  const { exitCode, stdout, stderr } = await runProcess('npm', pack)
  assert.equal(exitCode, 0, stderr)
  const others = stdout.trim().split('\n')
  await installed(PROJECT_NAME, [join(packs, `odradek-${VERSION}.tgz`), ...others.map((name) => join(project, name))])
  saveRunCopy(PROJECT_NAME, tarballProject)
  return needed
}

/** With the types of Node, which a project in TypeScript installs itself. */
export function compile(compilerOptions: object, files: readonly string[]): Promise<string> {
  mkdirSync(file('node_modules/@types'), { recursive: true })
  for (const name of ['@types/node', 'undici-types'])
    if (!existsSync(file(`node_modules/${name}`)))
      symlinkSync(join(repositoryRoot, 'node_modules', name), file(`node_modules/${name}`))
  writeFileSync(file('tsconfig.json'), JSON.stringify({ compilerOptions, files }))
  return runIn(process.execPath, [tsc, '-p', tarballProject])
}

const typed = `
import { json, Kafka, startKafka, string, topic } from 'odradek'
import { Kafka as KafkaJS } from 'odradek/kafkajs'
const orders = topic('orders', { key: string(), value: json<{ total: number }>() })
export const shim = async (): Promise<string> => {
  const [{ baseOffset = '' }] = await new KafkaJS({ brokers: [] }).producer().send({ topic: 'orders', messages: [{ value: 'one' }] })
  return baseOffset
}
export async function use(): Promise<number> {
  await using broker = await startKafka()
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  // @ts-expect-error a total is a number
  await kafka.producer().send(orders, { key: 'o-1', value: { total: 'three' } })
  for await (const record of kafka.consumer({ groupId: 'g' }).stream(orders)) return record.value?.total ?? 0
  return 0
}

import * as client from 'odradek'
import * as http from 'odradek/http'
import * as streams from 'odradek/streams'

// Every optional property of every argument accepts undefined, except methods. The error lists those that do not.
type Rejects<T, K extends keyof T> = string extends K ? never
  : NonNullable<T[K]> extends Function ? never
  : Record<K, undefined> extends Pick<T, K> ? never
  : {} extends Pick<T, K> ? K : never
type Exact<T, Depth extends unknown[] = []> = Depth['length'] extends 3 ? never
  : T extends string | Function | Date | ArrayBufferView | AbortSignal | RegExp | streams.StoreBuilder ? never
  : T extends readonly (infer Item)[] ? Exact<Item, Depth>
  : T extends object ? { [K in Keys<T>]: Rejects<T, K> | \`\${K}.\${Exact<T[K], [...Depth, 0]> & string}\` }[Keys<T>]
  : never
// These are not options: they are also results, are objects that a program implements, or decide on access.
type Keys<T> = Exclude<keyof T & string,
  | 'world' | 'details' | 'leaderEpoch' | 'metadata' | 'protocols' | 'streamsApplication' | 'thisStore' | 'otherStore'>
type Calls<T> = Exclude<keyof T & string,
  | \`\${string}\${'Acls' | 'Quotas' | 'Credentials'}\` | 'aclKey' | 'quotaEntityKey' | 'signToken' | 'checkUpgrade'
  | 'sendOffsetsToTransaction' | 'StoreBuilder'>
type Arguments<F> = F extends (...args: infer A) => unknown ? A : F extends new (...args: infer A) => unknown ? A : never
type InCalls<T> = { [M in Calls<T>]: \`\${M}: \${Exact<Arguments<T[M]>> & string}\` }[Calls<T>]
type Each<T> = T extends unknown ? InCalls<T> : never
declare const exact: Each<
  | typeof client | typeof http | typeof streams | Kafka | client.Producer | client.Consumer | client.ShareConsumer
  | client.Admin | client.Queue<string> | client.EmbeddedKafka | client.SimulatedKafka | streams.KafkaStreams
  | streams.StreamsBuilder | streams.Topology | streams.TopologyTestDriver | streams.KStream<string, string>
  | streams.KTable<string, string>
>
export const none: never[] = [exact]
// @ts-expect-error the check finds a property that rejects undefined
export const found: never[] = [null! as InCalls<{ call(options: { nested?: { name?: string } | undefined }): void }>]
`

/** Compiles a program that depends on inferred types, and checks the package's own declarations too. */
export function compileTypedProgram(moduleOptions: { module: string; moduleResolution?: string }): Promise<string> {
  writeFileSync(file('typed.mts'), typed)
  const strict = { noEmit: true, strict: true, skipLibCheck: false, exactOptionalPropertyTypes: true }
  return compile({ ...strict, ...moduleOptions, target: 'esnext', types: [] }, ['typed.mts'])
}

/** The arguments for Node that run `odradek start`. */
export const start = (...args: string[]): string[] => [file('node_modules/.bin/odradek'), 'start', ...args]

/**
 * Runs `odradek start` with `node`, calls `use` with the addresses that it prints, and expects a clean stop and no
 * errors. Returns the whole output.
 */
export async function served(
  node: string,
  args: string[],
  cache: string,
  use?: (broker: string, console: string, registry: string) => Promise<unknown>
): Promise<string> {
  const child = spawn(node, [...args, '--port', '0', '--console', '0'], {
    env: { ...process.env, NODE_COMPILE_CACHE: cache }
  })
  const closed = once(child, 'close')
  let [output, errors] = ['', '']
  child.stdout.on('data', (chunk) => (output += chunk))
  child.stderr.on('data', (chunk) => (errors += chunk))
  try {
    for await (const line of createInterface(child.stdout)) if (line.includes('Ctrl-C')) break
    child.stdout.resume()
    const address = (label: string): string => new RegExp(`^ +${label}  +(\\S+)`, 'm').exec(output)?.[1] ?? ''
    await use?.(address('bootstrap server'), address('console'), address('schema registry'))
  } finally {
    child.kill()
  }
  assert.deepEqual([(await closed)[0], errors], [0, ''], output)
  return output
}
