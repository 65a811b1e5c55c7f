// npm start [-- --port N --data DIR --override key=value …]: a broker from a fresh clone.
import { join } from 'node:path'
import { installAndRun, root } from './setup.mjs'

installAndRun([join(root, 'packages/programs/odradek/bin/odradek.mjs'), 'start', ...process.argv.slice(2)])
