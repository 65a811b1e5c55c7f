// Builds dist/site: the manual with VitePress, the API reference with TypeDoc, and the playground.
// The tools are installed into this folder, apart from the workspace.
import { execFileSync, execSync, spawnSync } from 'node:child_process'
import { cpSync, globSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const here = import.meta.dirname
const root = join(here, '../..')
const site = join(root, 'dist/site')

if (spawnSync('npm ls --include=dev', { cwd: here, shell: true }).status !== 0)
  execSync('npm ci --include=dev --no-audit --no-fund --loglevel=error', { cwd: here, stdio: 'inherit' })
const { build } = await import('vitepress')
const { buildApi } = await import('./api.js')

// A page is compiled to a module that imports Vue, so it must be below this folder.
const pages = join(here, '.cache/pages')
rmSync(pages, { recursive: true, force: true })
for (const path of globSync(['*.md', 'docs'], { cwd: root }))
  cpSync(join(root, path), join(pages, path), { recursive: true })
cpSync(join(root, 'README.md'), join(pages, 'index.md'))
writeFileSync(
  join(pages, 'docs/reference/settings.md'),
  execFileSync(process.execPath, [join(root, 'scripts/generate/compatibility.ts'), '--all-settings'])
)
execFileSync(process.execPath, [join(root, 'scripts/generate/reference.ts'), '--site', pages])

// The README links to a sample configuration, which is not a page.
process.env.VITE_EXTRA_EXTENSIONS = 'properties'
await build(here, { outDir: site })
cpSync(join(root, 'config'), join(site, 'config'), { recursive: true })
await buildApi(join(site, 'api'))
execFileSync(process.execPath, [join(root, 'examples/playground/build.js'), join(site, 'playground.html')])
console.log(`The site is in ${site}. To read it, run: npm run site:serve`)
