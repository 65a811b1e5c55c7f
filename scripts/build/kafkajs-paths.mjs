// Gives the package that is installed as `kafkajs` the paths that other tools expect in it: `types`, and the CommonJS
// modules under `src` that Sentry and dd-trace patch. Those modules only forward calls, and are never bundled.
import { cpSync, mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../setup.mjs'

export const kafkajsEntry = 'kafkajs/index.js'
/** The path is the same from lib/kafkajs and from lib/cjs. */
export const traceableModule = '../../src/traceable.js'

const traceableKafka = `import traceable from '${traceableModule}';
import { Kafka as Implementation } from './implementation.js';
export const Kafka = traceable(Implementation);
`

export function writeKafkajsPaths(to) {
  cpSync(join(root, 'scripts/build/kafkajs/src'), join(to, 'src'), { recursive: true })
  renameSync(join(to, 'lib/kafkajs/kafka.js'), join(to, 'lib/kafkajs/implementation.js'))
  writeFileSync(join(to, 'lib/kafkajs/kafka.js'), traceableKafka)

  // For TypeScript configurations that do not read `exports`.
  mkdirSync(join(to, 'types'))
  writeFileSync(join(to, 'types/index.d.ts'), `export * from '../lib/cjs/${kafkajsEntry}'\n`)
}
