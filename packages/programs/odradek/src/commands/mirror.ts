// odradek mirror: monitors MirrorMaker's flows, checks a planned cut-over, and fails over to the target cluster.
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

const failover: Verb = {
  spec: {
    usage: 'mirror failover FILE --to CLUSTER',
    about: 'Stops a flow permanently, so that applications can move to its target. Needs only the target cluster.',
    exitCodes: {
      0: 'the target has taken over, or the dry run has finished',
      1: 'the failover did not finish and can be repeated, or the input is invalid'
    },
    options: {
      to: { value: 'CLUSTER', help: 'the surviving cluster' },
      from: { value: 'CLUSTER', help: 'the lost cluster, if several flows lead to the surviving one' },
      'dry-run': { help: 'print the report without changing anything' },
      output: outputOption.output
    },
    least: 1,
    most: 1
  },
  async run(args, io) {
    const { failOverFlow } = await import('@odradek/cli/mirror-status')
    const form = outputForm(args, io)
    const isDryRun = args.has('dry-run')
    const options = { from: args.text('from'), to: args.text('to'), isDryRun, signal: io.signal }
    const report = await failOverFlow(resolve(io.cwd, args.rest[0]), options)
    const { flow, takenOverAt, isRepeated, topics, groups, resets, workerHosts } = report

    if (form === 'json' || form === 'yaml') print({ rows: [{ ...report }], columns: [] }, form, io)
    else {
      print({ rows: topics.map((row) => ({ ...row })), columns: ['topic', 'lastRecordAt'] }, form, io)
      io.out('\n')
      const columns = ['group', 'topic', 'lag', 'resumesAt', 'partitionsWithoutOffset']
      if (groups.length > 0) print({ rows: groups.map((row) => ({ ...row })), columns }, form, io)
      else io.out('No visible group has offsets in these topics, so consumers follow auto.offset.reset.\n')
      for (const { applicationId, stateTopics, keep, rebuild, command } of resets) {
        const name = applicationId ?? `that owns ${stateTopics.join(', ')}`
        const when = isRepeated ? 'Unless it has run since the failover' : 'Before you start it'
        io.out(`\nThe Streams application ${name} has copied state. ${when}, choose one:\n`)
        io.out(`- ${keep}\n- ${rebuild}\n    ${command}\n`)
      }
      io.out(`\n${flow}: ${takenOverAt === null ? 'dry run, nothing changed' : `taken over at ${takenOverAt}`}\n`)
    }

    io.err(
      "Java's MirrorMaker, Odradek 0.6 or earlier, and connectors in a Connect cluster ignore a failover. If one runs this flow, disable its service, or deny its user access to the target.\n"
    )
    if (!isDryRun && !report.isFenced)
      io.err(
        `Warning: ${flow} has no exactly-once producer to fence. If MirrorMaker was cut off while it was sending, the network can still deliver those batches. To reject them, deny its user Write on the topics.\n`
      )
    if (!isDryRun && workerHosts.length > 0)
      io.err(`Warning: workers of ${flow} are still registered from ${workerHosts.join(', ')}.\n`)
    return 0
  }
}

const uncopied: Verb = {
  spec: {
    usage: 'mirror uncopied FILE',
    about: 'Lists the source offsets that were not copied. Run it when a lost cluster returns, before you fail back.',
    options: { output: outputOption.output },
    least: 1,
    most: 1
  },
  async run(args, io) {
    const { listUncopiedOfFlows } = await import('@odradek/cli/mirror-status')
    const form = outputForm(args, io)
    const reports = await listUncopiedOfFlows(resolve(io.cwd, args.rest[0]))
    for (const { flow, warnings } of reports) {
      for (const warning of warnings) io.err(`Warning: ${flow}: ${warning}\n`)
    }
    const rows = reports.flatMap(({ flow, ranges }) => ranges.map((range) => ({ flow, ...range })))
    print({ rows, columns: ['flow', 'topic', 'partition', 'from', 'to', 'isDeleted'] }, form, io)
    return 0
  }
}

export const verbs: Readonly<Record<string, Verb>> = { status, check, failover, uncopied }
