// npm run bench [-- --part PART] [ARGUMENTS]: runs a file of bench/; warm.ts without --part.
import { join } from 'node:path'
import { installAndRun, root } from './setup.mjs'

const args = process.argv.slice(2)
const at = args.indexOf('--part')
const part = at < 0 ? undefined : args.splice(at, 2)[1]
const files = {
  warm: 'warm.ts',
  company: 'company.ts',
  'large-cluster': 'large-cluster.ts',
  soak: 'soak.ts',
  steady: 'steady.ts'
}
if (part !== undefined && !Object.hasOwn(files, part)) {
  console.error(`--part is one of ${Object.keys(files).join(', ')}, not ${part}`)
  process.exit(2)
}
installAndRun([join(root, 'bench', files[part ?? 'warm']), ...args])
