// Empty projects in which tests run the commands of the installation reference with a current package manager.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { runProcess } from '../support/java-tools.ts'
import { installationTools, repositoryRoot } from '../support/toolchains.ts'
import { project } from './projects.ts'

/** The code in each further cell of the row of docs/start/platforms.md that starts with `title`. */
export function referenceRow(title: string): string[] {
  const lines = readFileSync(join(repositoryRoot, 'docs/start/platforms.md'), 'utf8').split('\n')
  const row = lines.find((line) => line.startsWith(`| ${title} |`)) ?? assert.fail(`The reference has no row ${title}`)
  return row
    .split('|')
    .slice(2, -1)
    .map((cell) => /`(.*)`/.exec(cell)?.[1] ?? '')
}

export function manualCommands(manager: string) {
  const [exec, fromRepository, fromTarball] = referenceRow(manager)
  return { fromTarball, exec, fromRepository }
}

/** `run` runs a shell command in the project, expects exit code 0, and returns the standard output. */
export function managedProject(manager: string) {
  const parent = mkdtempSync(join(project, 'managed-'))
  const [folder, bin] = [join(parent, 'app'), join(parent, 'bin')]
  for (const each of [folder, bin]) mkdirSync(each)
  writeFileSync(join(folder, 'package.json'), '{ "name": "app", "private": true, "type": "module" }\n')

  const program = installationTools().managers[manager]
  symlinkSync(program, join(bin, manualCommands(manager).fromTarball.split(' ')[0]))
  if (manager === 'npm') symlinkSync(join(dirname(program), 'npx-cli.js'), join(bin, 'npx'))

  const env = {
    // `npm test` passes on its own settings.
    ...Object.fromEntries(Object.keys(process.env).flatMap((name) => (name.startsWith('npm_') ? [[name]] : []))),
    PATH: [bin, dirname(process.execPath), process.env.PATH].join(delimiter),
    // npx must never install a command from the registry.
    npm_config_yes: 'false',
    // Yarn has its own default registry, and Yarn 1 caches a tarball by its name and version.
    YARN_CACHE_FOLDER: join(project, `cache of ${manager}`),
    YARN_ENABLE_TELEMETRY: 'false',
    ...(manager === 'Yarn 4' ? { YARN_NPM_REGISTRY_SERVER: registry() } : { YARN_REGISTRY: registry() })
  }
  async function run(command: string, variables: NodeJS.ProcessEnv = {}): Promise<string> {
    const options = { env: { ...env, ...variables }, timeoutMs: 600_000 }
    const { exitCode, stdout, stderr } = await runProcess('sh', ['-c', `cd "$0" && exec ${command}`, folder], options)
    assert.equal(exitCode, 0, `${command}\n${stdout}${stderr}`)
    return stdout
  }
  return { folder, run }
}

const registry = (): string => process.env.npm_config_registry ?? 'https://registry.npmjs.org'
