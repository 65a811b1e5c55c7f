// Runs browser-scenarios.ts in a private network namespace, where the guides' ports are free and only loopback exists.
// The PID namespace ensures that no process outlives the test.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { program } from '@odradek/testkit/browser'
import { HostProcess, missingForHosts } from '@odradek/testkit/hosts'

const skip =
  missingForHosts() ||
  (program === undefined && 'no Chromium') ||
  (spawnSync('nginx', ['-v']).status !== 0 && 'no nginx')

test("the guides' pages handle logouts, repeated sends and restarts in Chromium behind nginx", {
  skip,
  timeout: 400_000
}, async (t) => {
  const isolated = [
    'unshare',
    '--net',
    '--pid',
    '--mount-proc',
    '--kill-child',
    'sh',
    '-ec',
    'ip link set lo up; "$@"',
    'sh'
  ]
  const command = [
    'env',
    '-u',
    'NODE_TEST_CONTEXT',
    process.execPath,
    join(import.meta.dirname, 'browser-scenarios.ts')
  ]
  const scenarios = new HostProcess([...isolated, ...command])
  t.after(() => scenarios.child.kill('SIGKILL'))
  t.diagnostic(await scenarios.result())
})
