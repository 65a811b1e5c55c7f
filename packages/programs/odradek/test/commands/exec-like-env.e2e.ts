// `odradek exec --propagate-sigint` and the real `env` must give the same results.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { odradek, spawnCommand } from '../support/spawn-command.ts'

const exec = [...odradek, 'exec', '--propagate-sigint', '--']
const options = { skip: process.platform !== 'linux', timeout: 120_000 }

/** Prints the name of each signal. */
const REPORTER = `for (const name of ['INT', 'QUIT', 'TERM', 'HUP', 'USR1', 'USR2']) process.on('SIG' + name, () => console.log(name))
console.log('ready')
setTimeout(() => {}, 60_000)`

/** In the script, `"$@"` is the runner. */
function bash(t: TestContext, script: string, runner: readonly string[]) {
  const started = spawnCommand(t, ['bash', '-c', script, 'bash', ...runner])
  return { ...started, signalGroup: (signal: string) => process.kill(-Number(started.child.pid), signal) }
}

for (const [name, runner] of Object.entries({ env: ['env'], exec })) {
  test(`${name}: Ctrl-C ends the calling script, and leaves no files`, options, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'odradek-exec-'))
    t.after(() => rmSync(folder, { recursive: true }))
    const script = `TMPDIR='${folder}' "$@" sh -c 'echo ready; exec sleep 60'; echo next`
    const { child, nextLine, ended, signalGroup } = bash(t, script, runner)
    assert.equal(await nextLine(), 'ready')
    signalGroup('SIGINT')
    await ended
    assert.deepEqual([await nextLine(), child.signalCode, readdirSync(folder)], ['', 'SIGINT', []])
  })

  test(`${name}: a shell sees 128 + N, also for a real-time signal`, options, async (t) => {
    const { nextLine } = bash(t, 'for n in 2 9 35; do "$@" sh -c "kill -$n \\$\\$"; echo $?; done', runner)
    assert.deepEqual([await nextLine(), await nextLine(), await nextLine()], ['130', '137', '163'])
  })

  test(`${name}: each signal arrives once, and SIGKILL leaves no command`, options, async (t) => {
    const { child, nextLine, ended, signalGroup } = bash(t, 'exec "$@"', [...runner, process.execPath, '-e', REPORTER])
    assert.equal(await nextLine(), 'ready')
    for (const signal of ['INT', 'QUIT', 'TERM', 'HUP', 'USR2']) {
      process.kill(Number(child.pid), `SIG${signal}`)
      assert.equal(await nextLine(), signal)
      // A second delivery would come before the next line that is expected.
      child.kill('SIGUSR1')
      assert.equal(await nextLine(), 'USR1')
      signalGroup(`SIG${signal}`)
      assert.equal(await nextLine(), signal)
      child.kill('SIGUSR1')
      assert.equal(await nextLine(), 'USR1')
    }
    const killedMs = performance.now()
    child.kill('SIGKILL')
    await ended
    assert.equal(await nextLine(), '')
    assert.ok(performance.now() - killedMs < 30_000, 'the command kept the output open until its own end')
  })

  for (const [how, script] of [
    ['nohup', 'trap : HUP; nohup "$@"; exit $?'],
    ['a script under nohup', `exec nohup sh -c '"$@"; exit $?' sh env -u _ "$@"`],
    ["nohup's replacement for a terminal", 'exec env -u _ nohup "$@" 3<&0 0>/dev/null']
  ]) {
    test(`${name}: the command survives a hangup with ${how}`, options, async (t) => {
      const command = ['sh', '-c', 'echo ready; read word <&3; echo $word']
      const { child, nextLine, ended, signalGroup } = bash(t, `exec 3<&0; ${script}`, [...runner, ...command])
      assert.equal(await nextLine(), 'ready')
      signalGroup('SIGHUP')
      child.stdin.write('alive\n')
      assert.deepEqual([await nextLine(), (await ended).code], ['alive', 0])
    })
  }

  test(`${name}: the command inherits further descriptors, and no others`, options, async (t) => {
    const script = `"$@" sh -c 'cat <&3; head -c 4 <&9; echo; ls /proc/$$/fd >&2' 3< <(echo pipe) 9<'${odradek[1]}'`
    const { nextLine, ended } = bash(t, script, runner)
    assert.deepEqual([await nextLine(), await nextLine()], ['pipe', '#!/u'])
    // A shell keeps its own descriptors from 10 on.
    assert.deepEqual((await ended).errors.match(/^\d$/gm), ['0', '1', '2', '3', '9'])
  })
}

test('by default, SIGINT to exec or its group gives exit code 130', options, async (t) => {
  const plain = exec.filter((word) => word !== '--propagate-sigint')
  for (const sign of [1, -1]) {
    const { child, nextLine, ended } = bash(t, 'exec "$@"', [...plain, 'sh', '-c', 'echo ready; exec sleep 60'])
    assert.equal(await nextLine(), 'ready')
    process.kill(sign * Number(child.pid), 'SIGINT')
    assert.deepEqual([(await ended).code, child.signalCode], [130, null])
  }
})

const hideShell = ['unshare', '-rm', 'bash', '-c', 'mount --bind /dev/null /bin/sh && exec "$@"', 'bash']
const canHideShell = spawnSync(hideShell[0], [...hideShell.slice(1), 'true']).status === 0

test('without /bin/sh, a signal arrives once, and SIGKILL leaves no command', { skip: !canHideShell }, async (t) => {
  const command = [...hideShell, ...odradek, 'exec', '--', process.execPath, '-e', REPORTER]
  const { child, nextLine, ended, signalGroup } = bash(t, 'exec "$@"', command)
  assert.equal(await nextLine(), 'ready')
  signalGroup('SIGINT')
  assert.equal(await nextLine(), 'INT')
  child.kill('SIGTERM')
  assert.equal(await nextLine(), 'TERM')
  const killedMs = performance.now()
  child.kill('SIGKILL')
  await ended
  assert.equal(await nextLine(), '')
  assert.ok(performance.now() - killedMs < 30_000, 'the command kept the output open until its own end')
})

test('a signal to the group is forwarded to a command that has left the group', {
  skip: process.platform !== 'linux'
}, async (t) => {
  const command = [...odradek, 'exec', '--', 'setsid', 'sh', '-c', 'echo ready; exec sleep 10']
  const { nextLine, ended, signalGroup } = bash(t, 'exec "$@"', command)
  assert.equal(await nextLine(), 'ready')
  signalGroup('SIGTERM')
  assert.equal((await ended).code, 143)
})
