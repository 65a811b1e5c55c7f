// npm run fuzz, npm run sim [-- SECONDS PATH_PART …]: the same tests as in npm test, each for SECONDS (default 600).
import { join } from 'node:path'
import { installAndRun, root } from './setup.mjs'

const [kind, ...rest] = process.argv.slice(2)
const seconds = /^\d+$/.test(rest[0] ?? '') ? rest.shift() : '600'
process.env[kind === 'fuzz' ? 'FUZZ_SECONDS' : 'ODRADEK_TEST_SECONDS'] ??= seconds
// npm test has fixed seeds, and each long run tries new ones.
process.env.FUZZ_SEED ??= String(Date.now())
installAndRun([join(root, 'scripts/test/run-tests.ts'), '--only', kind, ...rest])
