// schema-registry-start schema-registry.properties: a schema registry for any Kafka cluster.

import { aborted, untilStopped } from '@odradek/server/connect/worker-command'
import { readProperties } from '@odradek/server/properties-file'
import { startRegistry } from '@odradek/server/registry'

export async function main(argv: readonly string[]): Promise<number> {
  if (argv.length !== 1 || argv[0].startsWith('-')) {
    console.error('USAGE: schema-registry-start schema-registry.properties')
    return 1
  }
  // The load of a large topic would leave the young generation at its largest size.
  process.getBuiltinModule('node:v8').setFlagsFromString('--semi-space-growth-factor=1')
  return await untilStopped(async (signal) => {
    const registry = await startRegistry(readProperties(argv[0]))
    console.log(`Server started, listening for requests at ${registry.url}`)
    await aborted(signal)
    await registry.close()
  })
}
