// npm test: installs what is missing, and starts test/run-tests.ts. `npm test -- --help` lists the arguments.
// `--broker apache` gives Apache Kafka to the tests that start a broker in its own process.
import { join } from 'node:path'
import { installAndRun, root } from './setup.mjs'

const args = process.argv.slice(2)
if (args.includes('--broker')) {
  const [, broker] = args.splice(args.indexOf('--broker'), 2)
  if (broker !== 'apache' && broker !== 'odradek') {
    console.error(`--broker is apache or odradek, not ${broker}`)
    process.exit(2)
  }
  process.env.ODRADEK_INTEROP_BROKER = broker
}
installAndRun([join(root, 'scripts/test/run-tests.ts'), ...args])
