// odradek mirror: reports the health of MirrorMaker's flows, and whether applications can switch to the target cluster.
import { resolve } from 'node:path'
import { outputOption, runVerb, type Verb } from './support/arguments.ts'
import type { CommandIo } from './support/io.ts'
import { outputForm, print, show } from './support/output.ts'

export const mirror = (args: readonly string[], io: CommandIo): Promise<number> => runVerb('mirror', verbs, args, io)

const status: Verb = {
  spec: {
    usage: 'mirror status FILE',
    about: 'Shows the lag and the problems of each flow in a connect-mirror-maker properties file.',
    exitCodes: {
      0: 'every flow is healthy, regardless of its lag',
      1: 'a flow has a problem, or the input is invalid'
    },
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
      for (const { flow, warnings = [] } of flows) {
        for (const warning of warnings) io.err(`Warning: ${flow}: ${warning}\n`)
      }

      const rows = flows.flatMap(({ flow, topics, problems }) => [
        ...topics.map((topic) => ({ flow, ...topic })),
        ...problems.map((problem) => ({ flow, problem }))
      ])
      return { rows, columns: ['flow', 'topic', 'copy', 'lag', ...(hasProblems ? ['problem'] : [])] }
    })
    return hasProblems ? 1 : 0
  }
}

const check: Verb = {
  spec: {
    usage: 'mirror check FILE',
    about: 'Checks records, group offsets, topic settings and schemas before a cut-over. Stop the applications first.',
    exitCodes: {
      0: 'ready to cut over, even if there are warnings',
      1: 'a blocker was found, a check could not read its data, or the input is invalid'
    },
    options: {
      wait: { value: 'SECONDS', help: 'repeat the check until it passes, for at most this long' },
      accept: {
        value: 'CODE[:NAME]',
        isMany: true,
        help: 'downgrade a finding to a warning, optionally for only one topic or group'
      },
      'schemas-topic': { value: 'TOPIC', help: "the schema registry's topic (default: _schemas)" },
      output: outputOption.output
    },
    least: 1,
    most: 1
  },
  async run(args, io) {
    const { checkFlows } = await import('@odradek/cli/mirror-status')
    const form = outputForm(args, io)
    const reports = await checkFlows(resolve(io.cwd, args.rest[0]), {
      accepted: args.texts('accept'),
      schemasTopic: args.text('schemas-topic'),
      waitMs: (args.number('wait') ?? 0) * 1000,
      signal: io.signal
    })

    for (const { flow, isReady, findings } of reports) {
      if (form === 'json' || form === 'yaml') {
        print({ rows: [{ flow, isReady, findings }], columns: [] }, form, io)
        continue
      }
      for (const { severity, code, message, fix } of findings) io.out(`${severity} ${code}: ${message}\n  ${fix}\n`)
      io.out(`${flow}: ${isReady ? 'ready' : 'not ready'} to cut over\n`)
    }
    return reports.every(({ isReady }) => isReady) ? 0 : 1
  }
}

export const verbs: Readonly<Record<string, Verb>> = { status, check }
