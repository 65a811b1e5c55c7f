// npm run bench [-- ARGUMENTS]: runs bench/run.ts, or the check that the first argument names.
import { join } from 'node:path'
import { installAndRun, root } from './setup.mjs'

const args = process.argv.slice(2)
const program = ['large-cluster', 'soak'].includes(args[0]) ? args.shift() : 'run'
installAndRun([join(root, 'bench', `${program}.ts`), ...args])
