// Changes the voters with kafka-metadata-quorum and raises versions with kafka-features, with Apache's tools and
// Odradek's in turn.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { runCommand } from '../../../packages/programs/cli/test/support/transcripts.ts'
import { eventually } from '../../client/eventually.ts'
import { Controllers } from '../../support/controllers.ts'
import { javaTools, type ToolResult } from '../../support/java-tools.ts'
import { ToolRunner } from '../../support/tool-runner.ts'
import { compiledJava, toolchain } from '../../support/toolchains.ts'

const TIME_MS = 60_000

type Tool = 'kafka-metadata-quorum' | 'kafka-features'

describe('the metadata quorum, administered by tools', { timeout: 280_000 }, () => {
  let java: ToolRunner | undefined
  before(() => {
    const present = toolchain({ skip: () => {} }, 'Java with Maven', () => compiledJava('ToolRunner'))
    if (present !== undefined) java = new ToolRunner('/tmp')
  })
  after(async () => await java?.[Symbol.asyncDispose]())

  const ours = (tool: Tool, args: string[]): Promise<ToolResult> =>
    runCommand({ tool, args }, { bootstrap: 'no broker', controller: 'no controller', cwd: '/tmp' })
  const apaches = (tool: Tool, args: string[]): Promise<ToolResult> =>
    java === undefined
      ? ours(tool, args)
      : java.run(tool === 'kafka-features' ? javaTools.features : javaTools.metadataQuorum, args)

  /**
   * Retries the command: a controller has to fetch the log before it can vote, and each change is committed before the
   * next.
   */
  const succeeds = (run: typeof ours, quorum: Controllers, tool: Tool, ...args: string[]): Promise<string> =>
    eventually(async () => {
      const { exitCode, stdout, stderr } = await run(tool, [
        '--bootstrap-controller',
        quorum.bootstrapControllers,
        ...args
      ])
      assert.equal(exitCode, 0, `${stdout}${stderr}\n${quorum.output()}`)
      return stdout
    }, TIME_MS)

  test('adds, shows and removes controllers', async () => {
    await using quorum = await Controllers.start(['odradek', 'odradek', 'odradek'], {
      isDynamic: true,
      joinsByItself: false
    })
    const voters = async (run: typeof ours): Promise<string[]> => {
      const status = await succeeds(run, quorum, 'kafka-metadata-quorum', 'describe', '--status')
      const [, text = ''] = /^CurrentVoters: +(.*)$/m.exec(status) ?? []
      return [...text.matchAll(/"id": (\d)/g)].map(([, id]) => id).sort()
    }
    assert.deepEqual(await voters(ours), ['1'])
    const add = (run: typeof ours, id: number) =>
      succeeds(run, quorum, 'kafka-metadata-quorum', '--command-config', quorum.fileOf(id), 'add-controller')
    const remove = (run: typeof ours, id: number) => {
      const directory = ['--controller-id', String(id), '--controller-directory-id', quorum.voter(id)[1]]
      return succeeds(run, quorum, 'kafka-metadata-quorum', 'remove-controller', ...directory)
    }
    assert.match(await add(apaches, 2), /^Added controller 2 with directory id/m)
    assert.match(await add(ours, 3), /^Added controller 3 with directory id/m)
    assert.deepEqual(await voters(apaches), ['1', '2', '3'])
    assert.match(
      await succeeds(ours, quorum, 'kafka-metadata-quorum', 'describe', '--replication'),
      /^3 .*Follower\s*$/m
    )
    assert.match(await remove(ours, 2), /^Removed +KRaft controller 2/m)
    assert.match(await remove(apaches, 1), /^Removed +KRaft controller 1/m)
    assert.deepEqual(await voters(ours), ['3'])
  })

  test('removes and unregisters a controller in one step', async () => {
    const format = ['--release-version', '4.4']
    await using quorum = await Controllers.start(['odradek', 'odradek', 'odradek'], {
      isDynamic: true,
      joinsByItself: false,
      format
    })
    for (const id of [2, 3])
      await succeeds(ours, quorum, 'kafka-metadata-quorum', '--command-config', quorum.fileOf(id), 'add-controller')
    await using kafka = new Kafka({ bootstrapControllers: quorum.bootstrapControllers })
    const admin = kafka.admin({ defaultApiTimeoutMs: TIME_MS })
    const registered = async () => (await admin.describeCluster()).nodes.map(({ id }) => String(id)).sort()
    await eventually(async () => assert.deepEqual(await registered(), ['1', '2', '3']), TIME_MS)
    await quorum.stop(3)
    const remove = ['remove-controller', '-i', '3', '-d', quorum.voter(3)[1], '--unregister']
    const output = await succeeds(ours, quorum, 'kafka-metadata-quorum', ...remove)
    assert.match(output, /^Removed +KRaft controller 3 .*\nUnregistered KRaft controller 3\n$/)
    await eventually(async () => assert.deepEqual(await registered(), ['1', '2']), TIME_MS)
  })

  test('raises metadata.version and kraft.version of a quorum that was formatted by an older release', async () => {
    await using quorum = await Controllers.start(['odradek', 'odradek', 'odradek'], {
      format: ['--release-version', '3.9']
    })
    // A controller reports its features before there is a leader too.
    const hasLevel = (run: typeof ours, feature: string, level: string): Promise<void> =>
      eventually(async () => {
        const text = await succeeds(run, quorum, 'kafka-features', 'describe')
        assert.match(text, new RegExp(`^Feature: ${feature}\\s.*FinalizedVersionLevel: ${level}`, 'm'))
      }, TIME_MS)
    await hasLevel(ours, 'metadata.version', '3.9-IV0')
    // An upgrade is refused until all voters have registered.
    await eventually(() => succeeds(apaches, quorum, 'kafka-features', 'upgrade', '--metadata', '4.2'), TIME_MS)
    await succeeds(ours, quorum, 'kafka-features', 'upgrade', '--metadata', '4.3')
    await hasLevel(apaches, 'metadata.version', '4.3-IV')
    await hasLevel(ours, 'kraft.version', '0')
    await succeeds(apaches, quorum, 'kafka-features', 'upgrade', '--feature', 'kraft.version=1')
    await hasLevel(ours, 'kraft.version', '1')
    const status = await succeeds(ours, quorum, 'kafka-metadata-quorum', 'describe', '--status')
    assert.equal(status.match(/"directoryId"/g)?.length, 3, 'the log knows the directories of the voters now')
  })
})
