// Follows docs/operate/deploy/rented-machine.md on two hosts of a network that leads nowhere else.
import assert from 'node:assert/strict'
import { cpSync, readFileSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { missingForHosts, type TestHost, TestNetwork } from '@odradek/testkit/hosts'
import { saveFiles } from '../../house/transcript.ts'
import { repositoryRoot } from '../../support/toolchains.ts'
import { readBlocks, serve } from './manual.ts'

const PATH = `${dirname(process.execPath)}:${repositoryRoot}/bin:${process.env.PATH}`

const type = (host: TestHost, line: string): Promise<string> =>
  host.start('env', '-C', host.folder, `PATH=${PATH}`, 'sh', '-c', line).result()

test('a client at home reaches a secured broker, of which only one port is open', {
  skip: missingForHosts(),
  timeout: 300_000
}, async () => {
  await using network = await TestNetwork.create()
  const server = await network.addHost('server', ['kafka.example.com'])
  const home = await network.addHost('home')
  const [start, ...setUp] = readBlocks('deploy/rented-machine', 'Start the broker').flat()
  const [copy, program] = readBlocks('deploy/rented-machine', 'Connect from home').flat()

  assert.match((await serve(server, start.line)).output, start.shown)
  for (const { line, shown } of setUp) assert.match(await type(server, line), shown)
  const listening: string[] = (await type(server, 'ss -Hltn')).match(/\S+:\d+/g) ?? []
  assert.deepEqual(
    listening.filter((address) => !/^(127\.0\.0\.1|\[::1\]):/.test(address)).map((address) => address.split(':').pop()),
    ['9092']
  )

  const [, authority] = /^scp kafka\.example\.com:(\S+) \.$/.exec(copy.line) ?? assert.fail(copy.line)
  cpSync(join(server.folder, authority), join(home.folder, 'ca.pem'))
  symlinkSync(join(repositoryRoot, 'node_modules'), join(home.folder, 'node_modules'))
  saveFiles(readFileSync(join(repositoryRoot, 'docs/operate/deploy/rented-machine.md'), 'utf8'), home.folder)
  assert.match(await type(home, program.line), program.shown)
  await assert.rejects(type(home, program.line.replace('CHANGE-ME', 'wrong')), /SASL_AUTHENTICATION_FAILED/)
})
