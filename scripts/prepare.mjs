// npm runs this after `npm ci` in a checkout, and wherever it makes a package of the repository: for a project that
// installs its git URL, and for `npm pack`. Other package managers run it, or `prepack`, for the same purpose.
import { isAbsolute, relative } from 'node:path'
import { buildInPlace } from './build/build.mjs'
import { linkSources, root } from './setup.mjs'

const { npm_command: command, npm_lifecycle_event: event, INIT_CWD: caller = root } = process.env
const toCaller = relative(root, caller)
// The way to another drive of Windows is an absolute path.
const isOwn = event === 'prepare' && !toCaller.startsWith('..') && !isAbsolute(toCaller)

if (event === 'postpack' || (isOwn && (command === 'ci' || command === 'install'))) linkSources()
else await buildInPlace()
