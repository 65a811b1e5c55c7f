// Serves dist/site to this machine only. `vitepress preview` would listen on every address.
import { existsSync } from 'node:fs'
import { join } from 'node:path'

const outDir = join(import.meta.dirname, '../../dist/site')
if (!existsSync(join(outDir, 'playground.html'))) await import('./build.js')

const { preview } = await import('vite')
const server = await preview({
  configFile: false,
  appType: 'mpa',
  logLevel: 'warn',
  build: { outDir },
  preview: { host: '127.0.0.1' }
})
console.log(`Open ${server.resolvedUrls.local[0]} in a browser.`)
