// The API reference. It has its own search, so that symbols do not displace the guides in the manual's results.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Application } from 'typedoc'

function write(name, text) {
  const file = join(import.meta.dirname, '.cache', name)
  writeFileSync(file, text)
  return file
}

/** A module for each name that a program can import. */
function stageEntryPoints() {
  const { exports } = JSON.parse(
    readFileSync(join(import.meta.dirname, '../../packages/programs/odradek/package.json'), 'utf8')
  )
  const modules = [
    ...Object.entries(exports).map(([name, file]) => [
      `odradek${name.slice(1)}`,
      `programs/odradek/${file.default ?? file}`
    ]),
    ...['schema-registry', 'opentelemetry'].map((name) => [`@odradek/${name}`, `libraries/${name}/src/index.ts`])
  ]
  return modules.map(([name, file], index) =>
    write(`module-${index}.mts`, `/** @module ${name} */\nexport * from '../../../packages/${file}'\n`)
  )
}

export async function buildApi(folder) {
  const entryPoints = stageEntryPoints()
  const tsconfig = { extends: '../../../tsconfig.json', include: [], files: entryPoints }
  const application = await Application.bootstrapWithPlugins({
    name: 'Odradek API',
    entryPoints,
    tsconfig: write('tsconfig.json', JSON.stringify(tsconfig)),
    customCss: write('api.css', 'pre { white-space: pre; overflow-x: auto; }'),
    readme: 'none',
    navigationLinks: { Manual: '/docs/README.html' },
    sortEntryPoints: false,
    navigation: { includeFolders: false },
    // `npm run types` checks the types, with the project's own version of TypeScript.
    skipErrorChecking: true,
    disableSources: true,
    excludeExternals: true,
    validation: { notExported: false }
  })
  const project = await application.convert()
  assert.ok(project, 'TypeDoc could not read the sources')
  application.validate(project)
  await application.generateDocs(project, folder)
  assert.ok(!application.logger.hasErrors(), 'TypeDoc reported errors')
}
