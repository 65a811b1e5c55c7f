// The examples of the guide as a reader runs them, and the pytest plugin as pip installs it.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { temporaryDir } from '../../support/brokers.ts'
import { kafkaClassPath, pythonWithClients, repositoryRoot, run, toolchain } from '../../support/toolchains.ts'
import { builtWheel, installPlugin } from './wheel.ts'

const guide = readFileSync(join(repositoryRoot, 'docs/testing/any-language.md'), 'utf8')
const folder = temporaryDir('any-language')
for (const [, name, text] of guide.matchAll(/ave this as `(.+?)`:\n\n```\w+\n(.*?)^```/gms)) {
  writeFileSync(join(folder, name), text)
}

/** Returns the standard output of a shell line that must succeed. */
function shell(line: string, env: NodeJS.ProcessEnv, cwd = folder): string {
  const PATH = `${dirname(process.execPath)}:${repositoryRoot}/bin:${process.env.PATH}`
  const options = { cwd, env: { ...process.env, ...env, PATH }, encoding: 'utf8', timeout: 600_000 } as const
  const { status, stdout, stderr } = spawnSync('sh', ['-c', line], options)
  assert.equal(status, 0, `${line}\n${stdout}${stderr}`)
  return stdout
}

/** Runs the guide's command that contains `word`, and compares its output with the guide's. */
function followGuide(word: string, env: NodeJS.ProcessEnv, prefix = ''): void {
  const step = [...guide.matchAll(/```console\n\$ (.*?)\n(.*?)^```/gms)].find(([, line]) => line.includes(word))
  assert.ok(step)
  const expected = step[2].split('…').map((part) => part.replace(/[^\w\s]/g, '\\$&'))
  assert.match(shell(prefix + step[1], env), new RegExp(`^${expected.join('.*')}$`, 's'))
}

const findPython = (): string => pythonWithClients('pytest.txt')
let withWheel: NodeJS.ProcessEnv | undefined

test('the wheel declares the licences of its bundled code, and the oldest pytest', (t) => {
  const python = toolchain(t, 'Python', findPython)
  if (python === undefined) return
  withWheel ??= installPlugin(python, builtWheel())
  const query =
    'from importlib.metadata import metadata; m = metadata("odradek"); print(m["License-Expression"], m["Requires-Dist"], sep="\\n")'
  assert.deepEqual(shell(`'${python}' -c '${query}'`, withWheel).trim().split('\n'), [
    'Apache-2.0 AND BSD-3-Clause AND ISC AND MIT',
    'pytest>=9; extra == "pytest"'
  ])
})

test("the guide's Python example passes with confluent-kafka and aiokafka", (t) => {
  const python = toolchain(t, 'Python', findPython)
  if (python === undefined) return
  withWheel ??= installPlugin(python, builtWheel())
  followGuide('pytest', withWheel, `'${python}' -m `)
})

test("the plugin's own tests pass in two pytest-xdist workers", (t) => {
  const python = toolchain(t, 'Python', findPython)
  if (python === undefined) return
  withWheel ??= installPlugin(python, builtWheel())
  cpSync(join(repositoryRoot, 'python/tests'), join(folder, 'tests'), { recursive: true })
  assert.match(shell(`'${python}' -m pytest -q -n 2 --strict-markers tests`, withWheel), /^\d+ passed/m)
})

test("with an old Node on the PATH, pip alone sets up the guide's example, also for the oldest pytest", (t) => {
  const python = toolchain(t, 'Python', findPython)
  if (python === undefined) return
  const old = temporaryDir('old-node')
  writeFileSync(join(old, 'node'), '#!/bin/sh\necho v20.19.0\n', { mode: 0o755 })
  const environment = temporaryDir('environment')
  shell(`'${python}' -m venv '${environment}'`, {})
  const pins = 'pytest==9.0.0 confluent-kafka==2.17.0 aiokafka==0.15.0'
  shell(`'${environment}/bin/pip' install --quiet '${builtWheel()}[node,pytest]' ${pins}`, {})
  followGuide('pytest', { ODRADEK_NODE: '' }, `PATH='${old}' '${environment}/bin/python' -m `)
})

test('ruff and mypy accept the plugin', (t) => {
  const python = toolchain(t, 'Python', findPython)
  if (python === undefined) return
  const caches = { RUFF_NO_CACHE: 'true', MYPY_CACHE_DIR: join(folder, 'mypy') }
  for (const tool of ['ruff check', 'ruff format --check', 'mypy'])
    shell(`'${python}' -m ${tool}`, caches, repositoryRoot)
})

test("the guide's Go example passes with franz-go", (t) => {
  if (toolchain(t, 'Go', () => run('go', ['version'])) === undefined) return
  for (const file of ['go.mod', 'go.sum']) cpSync(join(repositoryRoot, 'test/support/go', file), join(folder, file))
  followGuide('go test', {})
})

test("the guide's Java example runs with Apache Kafka's client", (t) => {
  const classPath = toolchain(t, 'Java', kafkaClassPath)
  if (classPath === undefined) return
  followGuide('java ', { CLASSPATH: classPath })
})

test('pip installs the plugin from the git URL of the last commit', {
  skip: !existsSync(join(repositoryRoot, '.git'))
}, (t) => {
  const python = toolchain(t, 'Python', findPython)
  if (python === undefined) return
  followGuide('pytest', installPlugin(python, `git+${pathToFileURL(repositoryRoot)}`), `'${python}' -m `)
})
