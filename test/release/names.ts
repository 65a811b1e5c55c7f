// Lists the names that programs and scripts can depend on: exports with their members, types, commands, options,
// routes, connectors and settings with an effect.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Kafka } from '@odradek/client'
import { brokerEffects, topicEffects } from '@odradek/config'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import { createNodeWorld } from '@odradek/world/node'
import { startKafka } from 'odradek'
import { processIo } from '../../packages/programs/odradek/src/commands/support/io.ts'
import { main } from '../../packages/programs/odradek/src/main.ts'
import { apiRoutes } from '../../packages/services/console/src/api/api.ts'
import { pageRoutes } from '../../packages/services/console/src/pages/pages.ts'
import { findOdradekCommand, findPackage } from './previous/checkout.ts'
import { ROOT } from './releases.ts'

/** The packages that users install; the others are parts of these. */
const published = ['odradek', '@odradek/client', '@odradek/cli', '@odradek/schema-registry']

/** The names by their owner: an entry point, a class or a command. */
export async function publicNames(): Promise<Record<string, string[]>> {
  const names: Record<string, string[]> = { 'broker settings': [...brokerEffects], 'topic settings': [...topicEffects] }
  for (const name of published) {
    const { exports, bin = {} } = JSON.parse(readFileSync(join(findPackage(ROOT, name), 'package.json'), 'utf8'))
    names[`commands of ${name}`] = Object.keys(bin)
    for (const [entry, file] of Object.entries<string>(exports)) {
      // The published client has the entry point of the queues.
      const path = join(findPackage(ROOT, name + entry === '@odradek/client.' ? '@odradek/queue' : name), file)
      const module = await import(pathToFileURL(path).href)
      names[name + entry.slice(1)] = [...Object.keys(module), ...exportedTypes(path)]
      for (const [key, value] of Object.entries<object>(module))
        names[`${key} of ${name}${entry.slice(1)}`] = membersOf(value)
    }
  }
  names['console routes'] = [...apiRoutes, ...pageRoutes].map(({ method, path }) => `${method} ${path}`)
  for (const { name, aliases = [], settings = {} } of ownConnectors(createNodeWorld({ logLevel: 'OFF' }), '1'))
    for (const className of [name, ...aliases]) names[`settings of ${className}`] = Object.keys(settings)
  await using broker = await startKafka({ logLevel: 'OFF' })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const objects = {
    'startKafka()': broker,
    'admin()': kafka.admin(),
    'producer()': kafka.producer(),
    'consumer()': kafka.consumer(),
    'shareConsumer()': kafka.shareConsumer({ groupId: 'names' })
  }
  for (const [key, value] of Object.entries(objects)) names[key] = membersOf(value)
  return Object.fromEntries(
    Object.entries({ ...names, ...(await optionsOfCommands()) }).filter(([, list]) => list.length > 0)
  )
}

/**
 * Types do not exist at run time, so their names come from the source of the entry point, and of those that it passes
 * on.
 */
function exportedTypes(path: string): string[] {
  const source = readFileSync(path, 'utf8')
  const listed = [...source.matchAll(/^export (?:type )?\{([^}]*)\}/gm)].flatMap(
    ([, list]) => list.match(/\w+(?=\s*(?:,|$))/g) ?? []
  )
  const declared = [...source.matchAll(/^export (?:interface|type) (\w+)/gm)].map(([, name]) => name)
  const passedOn = [...source.matchAll(/^export (?:type )?\* from '(.*)'/gm)].flatMap(([, specifier]) =>
    exportedTypes(createRequire(path).resolve(specifier))
  )
  return [...listed, ...declared, ...passedOn]
}

function membersOf(value: object): string[] {
  const found = new Set<string>()
  let owner = typeof value === 'function' ? value.prototype : value
  const ofJavaScript = [null, undefined, Object.prototype, Error.prototype]
  for (; typeof owner === 'object' && !ofJavaScript.includes(owner); owner = Object.getPrototypeOf(owner))
    for (const name of Object.getOwnPropertyNames(owner)) found.add(name)
  found.delete('constructor')
  return [...found]
}

/** The options of the kafka-* commands are Apache Kafka's, and the recorded transcripts hold them. */
async function optionsOfCommands(): Promise<Record<string, string[]>> {
  const optionsIn = (help: string) => [...new Set(help.match(/(?<=^ +|^ +-\w, )--?[a-zA-Z][\w-]*/gm))]
  const options: Record<string, string[]> = {}
  for (const [, noun] of (await helpOf([])).matchAll(/^ {2}([a-z]+) /gm)) {
    const help = await helpOf([noun])
    const verbs = [...help.matchAll(new RegExp(`^ {2}odradek ${noun} ([a-z-]+)`, 'gm'))].map(([, verb]) => verb)
    options[`odradek ${noun}`] = [...verbs, ...optionsIn(help)]
    for (const verb of verbs) options[`odradek ${noun} ${verb}`] = optionsIn(await helpOf([noun, verb]))
  }
  return options
}

async function helpOf(words: readonly string[]): Promise<string> {
  // `start` prints to the standard output of its process.
  if (words[0] === 'start')
    return execFileSync(process.execPath, [findOdradekCommand(ROOT), 'start', '--help'], { encoding: 'utf8' })
  let text = ''
  const print = { value: (more: string) => (text += more) }
  await main([...words, '--help'], Object.create(processIo, { out: print, err: print }))
  return text
}
