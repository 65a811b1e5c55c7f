// The README of examples/connector, in a new project.
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { startKafka } from 'odradek'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { repositoryRoot } from '../support/toolchains.ts'

test('a copy of the template passes its tests, is installed, and runs in a worker', { timeout: 240_000 }, async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'odradek-template-'))
  t.after(() => rm(folder, { recursive: true }))
  const cwd = join(folder, 'project')
  await cp(join(repositoryRoot, 'examples/connector'), join(cwd, 'connector'), { recursive: true })
  await writeFile(join(cwd, 'package.json'), '{}')
  // The checkout is linked above the project, where npm leaves it alone.
  await mkdir(join(folder, 'node_modules'))
  await symlink(repositoryRoot, join(folder, 'node_modules/odradek'))
  const readme = await readFile(join(cwd, 'connector/README.md'), 'utf8')
  const [install, run] = [...readme.matchAll(/```sh\n(.*?)```/gs)].map(([, text]) => text)
  const env = {
    HOME: folder,
    PATH: dirname(process.execPath) + delimiter + process.env.PATH,
    npm_config_offline: 'true',
    npm_config_update_notifier: 'false'
  }
  assert.match((await promisify(execFile)('sh', ['-ec', install], { cwd, env })).stdout, /pass 3/)

  await using broker = await startKafka()
  const script = run
    .replace('localhost:9092', broker.bootstrapServers)
    .replace(':8083', ':0')
    .replace('node_modules/.bin', 'exec "$0"/bin')
  const worker = spawn('sh', ['-ec', script, repositoryRoot], { cwd, env, stdio: ['ignore', 'ignore', 'inherit'] })
  const ended = once(worker, 'exit')
  try {
    await eventually(
      async () => assert.equal(await readFile(join(cwd, 'out/files-0-0.json'), 'utf8'), '{"total":3}'),
      90_000
    )
  } finally {
    worker.kill('SIGKILL')
    await ended
  }
})
