// npm runs this after `npm ci` in a checkout, and wherever it makes a package of the repository: for a project that
// installs its git URL, and for `npm pack`. Other package managers run it, or `prepack`, for the same purpose.
import { readFileSync, writeFileSync } from 'node:fs'
import { isAbsolute, join, relative } from 'node:path'
import { buildInPlace } from './build/build.mjs'
import { linkSources, root } from './setup.mjs'

const { npm_command: command, npm_lifecycle_event: event, INIT_CWD: caller = root } = process.env
const toCaller = relative(root, caller)
// The way to another drive of Windows is an absolute path.
const isOwn = event === 'prepare' && !toCaller.startsWith('..') && !isAbsolute(toCaller)

if (event === 'postpack' || (isOwn && (command === 'ci' || command === 'install'))) linkSources()
else await buildInPlace()

// npm warns whoever installs a tarball that has a `prepare` script, although it never runs that script. So `npm pack`
// gets a manifest without it, and `postpack` restores the line from that of `prepack`.
const manifest = join(root, 'package.json')
const text = readFileSync(manifest, 'utf8')
const isPackedByNpm = command === 'pack' && process.env.npm_config_user_agent?.startsWith('npm/')
if (isPackedByNpm && event === 'prepare') writeFileSync(manifest, text.replace(/^ +"prepare":[^\n]*\n/m, ''))
if (event === 'postpack' && !text.includes('"prepare":'))
  writeFileSync(manifest, text.replace(/^( +)"prepack"(:[^\n]*\n)/m, '$1"prepare"$2$&'))
