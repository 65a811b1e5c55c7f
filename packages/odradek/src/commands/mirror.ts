// odradek mirror status: the lag and the problems of the flows of MirrorMaker.
import { resolve } from 'node:path'
import { outputOption, runVerb, type Verb } from './support/arguments.ts'
import type { CommandIo } from './support/io.ts'
import { show } from './support/output.ts'

export const mirror = (args: readonly string[], io: CommandIo): Promise<number> => runVerb('mirror', verbs, args, io)

const status: Verb = {
  spec: {
    usage: 'mirror status FILE',
    about:
      'Shows the lag of each topic that the properties of connect-mirror-maker select. The exit code is 1 when a flow has a problem.',
    options: outputOption,
    least: 1,
    most: 1
  },
  async run(args, io) {
    const { statusOfFlows } = await import('@odradek/cli/mirror-status')
    let hasProblems = false
    await show(args, io, async () => {
      const flows = await statusOfFlows(resolve(io.cwd, args.rest[0]))
      hasProblems = flows.some(({ problems }) => problems.length > 0)
      const rows = flows.flatMap(({ flow, topics, problems }) => [
        ...topics.map((topic) => ({ flow, ...topic })),
        ...problems.map((problem) => ({ flow, problem }))
      ])
      return { rows, columns: ['flow', 'topic', 'copy', 'lag', ...(hasProblems ? ['problem'] : [])] }
    })
    return hasProblems ? 1 : 0
  }
}

export const verbs: Readonly<Record<string, Verb>> = { status }
