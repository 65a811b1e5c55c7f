// Three servers in separate processes. The leader is killed while clients write: the others continue with every
// acknowledged change.

import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { freePorts } from '@odradek/testkit/ports'
import { createNodeWorld } from '@odradek/world/node'
import { CreateFlag, ZooKeeperClient, ZooKeeperError } from '../src/client.ts'

const command = join(import.meta.dirname, '../../../programs/cli/bin/zookeeper-server-start.mjs')
const world = createNodeWorld({ logLevel: 'OFF' })

/** The role of a server: `leader`, `follower`, or nothing while none leads. */
function modeOf(port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => socket.write('srvr'))
    let text = ''
    socket.on('data', (chunk: Buffer) => {
      text += chunk
    })
    socket.on('error', () => undefined)
    socket.on('close', () => resolve(/Mode: (\w+)/.exec(text)?.[1]))
  })
}

async function eventually<T>(find: () => Promise<T | undefined>, what: string): Promise<T> {
  for (const deadline = performance.now() + 90_000; performance.now() < deadline;) {
    const found = await find()
    if (found !== undefined) return found
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
  throw new Error(`not in time: ${what}`)
}

test('the other servers continue when the leader is killed', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-ensemble-'))
  const ports = await freePorts(9)
  const clientPorts = ports.slice(0, 3)
  const members = [0, 1, 2]
    .map((index) => `server.${index + 1}=127.0.0.1:${ports[3 + index]}:${ports[6 + index]}\n`)
    .join('')
  const processes: ChildProcess[] = []
  const start = (index: number): void => {
    processes[index] = spawn(process.execPath, [command, join(folder, `${index}.properties`)], { stdio: 'ignore' })
  }
  t.after(async () => {
    for (const child of processes) child.kill('SIGKILL')
    rmSync(folder, { recursive: true, force: true })
  })
  for (const [index, port] of clientPorts.entries()) {
    const dataDir = join(folder, String(index))
    mkdirSync(dataDir)
    writeFileSync(join(dataDir, 'myid'), `${index + 1}\n`)
    writeFileSync(
      join(folder, `${index}.properties`),
      `dataDir=${dataDir}\nclientPort=${port}\ninitLimit=5\nsyncLimit=2\n${members}`
    )
    start(index)
  }
  const leaderIndex = (): Promise<number> =>
    eventually(async () => {
      const modes = await Promise.all(clientPorts.map(modeOf))
      return modes.includes('leader') && modes.includes('follower') ? modes.indexOf('leader') : undefined
    }, 'a server that leads')
  const reconnect = (session?: ZooKeeperClient['session']): Promise<ZooKeeperClient> =>
    eventually(
      () =>
        ZooKeeperClient.connect({
          world,
          servers: clientPorts.map((port) => `127.0.0.1:${port}`).join(','),
          session
        }).catch(() => undefined),
      'a connection'
    )

  let client = await reconnect()
  await client.create('/live', null, { flags: CreateFlag.ephemeral })
  const acknowledged: string[] = []
  for (let kills = 0; kills < 2; kills++) {
    const leader = await leaderIndex()
    for (let count = 0; count < 200; count++) {
      if (count === 100) processes[leader].kill('SIGKILL')
      const path = `/n-${kills}-${count}`
      try {
        await client.create(path, null)
        acknowledged.push(path)
      } catch (error) {
        if (!(error instanceof ZooKeeperError)) throw error
        client.abandon()
        client = await reconnect(client.session)
      }
    }
    start(leader)
  }
  assert.ok(acknowledged.length > 390, `${acknowledged.length} were acknowledged`)
  const { children } = await client.getChildren('/')
  assert.deepEqual(
    acknowledged.filter((path) => !children.includes(path.slice(1))),
    []
  )
  assert.deepEqual(await client.getEphemerals(), ['/live'])
  await client.close()
})
