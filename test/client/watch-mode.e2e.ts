// The consumer of the client guide leaves its group however a development tool or a supervisor stops it.
// The tools run on a host without a route, because npm and nodemon look for updates.
import assert from 'node:assert/strict'
import { appendFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, before, describe, type TestContext, test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { type HostProcess, missingForHosts, type TestHost, TestNetwork } from '@odradek/testkit/hosts'
import { cached, hashOf, repositoryRoot, run, toolchain } from '../support/toolchains.ts'

const TOOLS = ['nodemon@3.1.15', 'tsx@4.23.18']
const CTRL_C = '\x03'
/** Less than the session timeout of 45 s, after which the broker would remove a dead member itself. */
const WAIT_MS = 30_000

const installTools = (): string =>
  cached(`watchers-${hashOf(TOOLS.join())}`, (target) =>
    run('npm', ['install', '--prefix', target, '--ignore-scripts', '--no-audit', '--no-fund', ...TOOLS])
  )

/** Has a record for every new group, and prints the number of members of each group whose name it reads. */
const BROKER = `
  import { createInterface } from 'node:readline'
  import { Kafka, startKafka } from 'odradek'
  await startKafka({ port: 9092, topics: ['orders'], config: { 'group.initial.rebalance.delay.ms': 0 } })
  const kafka = new Kafka({ brokers: 'localhost:9092' })
  await kafka.producer().send('orders', { key: 'o-1', value: '{"total":3}' })
  const admin = kafka.admin()
  console.log('ready')
  for await (const group of createInterface(process.stdin))
    console.log(group, 'has', (await admin.describeConsumerGroups([group])).get(group).members.length, 'members')`

/** The guide's program, with a new group at each startup. */
function readGuideConsumer(): string {
  const guide = readFileSync(join(repositoryRoot, 'docs/client/README.md'), 'utf8')
  const code = guide.split(/```\w*/).find((block) => block.includes("groupId: 'billing'")) ?? ''
  const group = "const groupId = 'group-' + process.pid\nconsole.log(groupId)\n"
  return group + code.replace(/^.*for this page.*$/m, '').replace("groupId: 'billing'", 'groupId')
}

describe("the guide's consumer leaves its group", { skip: missingForHosts(), timeout: 600_000 }, () => {
  let network: TestNetwork
  let host: TestHost
  let broker: HostProcess
  let projectCount = 0

  function start(folder: string, command: readonly string[], tools = ''): HostProcess {
    const variables = [
      `PATH=${dirname(process.execPath)}:${tools}/node_modules/.bin:${process.env.PATH}`,
      `HOME=${host.folder}`,
      `NODE_COMPILE_CACHE=${join(repositoryRoot, 'node_modules/.cache/odradek')}`,
      'SHELL=/bin/sh',
      'NO_UPDATE_NOTIFIER=1',
      'npm_config_update_notifier=false'
    ]
    return host.start('env', '-i', '-C', folder, ...variables, ...command)
  }

  before(async () => {
    network = await TestNetwork.create()
    host = await network.addHost('laptop')
    symlinkSync(join(repositoryRoot, 'node_modules'), join(host.folder, 'node_modules'))
    broker = start(host.folder, ['node', '--input-type=module', '-e', BROKER])
    await broker.printed(/^ready$/m)
  })
  after(() => network[Symbol.asyncDispose]())

  /** Starts the command in a new project, and waits until the consumer has handled its record. */
  async function launch(t: TestContext, command: readonly string[], extraCode = '') {
    const tools = toolchain(t, 'nodemon and tsx from npm', installTools)
    if (tools === undefined) return undefined
    const folder = join(host.folder, `project-${++projectCount}`)
    const main = join(folder, 'main.mts')
    mkdirSync(folder)
    writeFileSync(main, extraCode + readGuideConsumer())
    const scripts = { dev: 'node --watch main.mts', plain: 'node main.mts', start: 'exec node main.mts' }
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ scripts }))

    const tool = start(folder, command, tools)
    t.after(() => tool.child.kill('SIGKILL'))
    await tool.printed(/o-1 3/)
    return { tool, main }
  }

  const inTerminal = (line: string) => ['script', '-qec', `exec ${line}`, '/dev/null']

  async function assertLeft(tool: HostProcess, startupCount: number): Promise<void> {
    const groups = tool.output.match(/group-\d+/g) ?? []
    assert.equal(groups.length, startupCount, tool.output)
    for (const group of groups)
      await eventually(() => {
        broker.child.stdin.write(`${group}\n`)
        assert.ok(broker.output.includes(`${group} has 0 members`), `${group} has a member:\n${tool.output}`)
      }, WAIT_MS)
  }

  for (const line of [
    'node --watch main.mts',
    'nodemon -e mts --exec node main.mts',
    'tsx watch main.mts',
    'npm run dev'
  ])
    test(`at a restart and at Ctrl-C under ${line}`, async (t) => {
      const project = await launch(t, inTerminal(line))
      if (project === undefined) return
      const { tool, main } = project
      appendFileSync(main, '// edited\n')
      await tool.printed(/o-1 3.*o-1 3/s)
      tool.child.stdin.write(CTRL_C)
      await tool.ended
      await assertLeft(tool, 2)
    })

  const typeCtrlC = ({ child }: HostProcess) => child.stdin.write(CTRL_C)
  const closeTerminal = ({ child }: HostProcess) => child.kill('SIGKILL')
  const terminate = ({ child }: HostProcess) => child.kill('SIGTERM')
  for (const [title, command, stop] of [
    ['at Ctrl-C under tsx', inTerminal('tsx main.mts'), typeCtrlC],
    ['at Ctrl-C in an npm script', inTerminal('npm run plain'), typeCtrlC],
    ['when its terminal is closed', inTerminal('node main.mts'), closeTerminal],
    ['when the terminal of node --watch is closed', inTerminal('node --watch main.mts'), closeTerminal],
    ['when a supervisor stops it', ['node', 'main.mts'], terminate],
    ['when a supervisor stops npm start', ['npm', 'start'], terminate]
  ] as const)
    test(title, async (t) => {
      const project = await launch(t, command)
      if (project === undefined) return
      stop(project.tool)
      await project.tool.ended
      await assertLeft(project.tool, 1)
    })

  test('and a second Ctrl-C ends a process that hangs under node --watch', async (t) => {
    const hang = `
      setInterval(() => {}, 1000)
      process.once('SIGINT', () => setTimeout(console.log, 1500, 'hangs'))
      process.on('exit', (code) => console.log('exit code ' + code))\n`
    const project = await launch(t, inTerminal('node --watch main.mts'), hang)
    if (project === undefined) return
    const { tool } = project
    typeCtrlC(tool)
    await tool.printed(/hangs/)
    await assertLeft(tool, 1)
    typeCtrlC(tool)
    await tool.printed(/exit code 130/, WAIT_MS)
  })
})
