// The installed `startKafka()` under the fake timers of real test runners. The clients are kafkajs, and our own
// consumers with a backlog.
import { execFile } from 'node:child_process'
import { before, test } from 'node:test'
import { promisify } from 'node:util'
import { VERSION } from '@odradek/base'
import { toolProject } from '../package/tool-project.ts'
import { sharedBuild } from '../support/shared-build.ts'

const tools = ['jest@30.5.2', 'kafkajs@2.2.4', 'vitest@5.1.2']
const runners = {
  'node:test': ['node.mjs'],
  Jest: ['../node_modules/.bin/jest', '--testTimeout=60000', 'jest.spec'],
  Vitest: ['../node_modules/.bin/vitest', 'run', '--testTimeout=60000', 'vitest.spec']
}

let cwd: string
before(() => {
  cwd = toolProject('fake-timers', { tools, own: `${sharedBuild()}/packs/odradek-${VERSION}.tgz` })
})

for (const [runner, args] of Object.entries(runners)) {
  const run = async (env: NodeJS.ProcessEnv): Promise<void> => {
    await promisify(execFile)(process.execPath, args, { cwd, env, timeout: 90_000 })
  }
  for (const when of ['before', 'after'])
    test(`a broker runs when ${runner} fakes timers ${when} the import`, () => run({ FAKED: when }))
  if (runner !== 'node:test')
    test(`a broker runs when ${runner} advances its timers`, () => run({ FAKED: 'after', ADVANCES: 'true' }))
}
