// odradek apply: updates a cluster to match files. The implementation loads lazily, because completion reads `spec`.
import type { Outcome, Plan, SeenFiles } from '@odradek/operations/apply'
import { type Arguments, type CommandSpec, readArguments, usageError } from './support/arguments.ts'
import type { CommandIo } from './support/io.ts'
import { createProgressBar } from './support/progress.ts'
import { registryOption } from './support/registry.ts'

export const connectOption = { connect: { value: 'URL', help: 'the REST interface of a Kafka Connect worker' } }

export const spec: CommandSpec = {
  usage: 'apply FILE...',
  about:
    'Creates and updates topics, queues, users, schemas and connectors to match their declarations. A FILE is rendered Strimzi YAML, a folder of such files, - for standard input, or a TypeScript module that exports topic() objects and queues.',
  options: {
    complete: { help: 'reset the settings that a declared resource omits; undeclared resources are kept' },
    'last-applied': {
      value: 'NAME',
      help: 'create what is missing, and change only what the files changed since the last run with NAME'
    },
    additive: { help: 'with --last-applied: only create resources, add ACLs and set changed passwords' },
    'new-cluster': { help: 'with --last-applied: let the first run change existing topics' },
    'dry-run': { help: 'show the plan without applying it' },
    check: { help: 'like --dry-run, but exit with 2 if the cluster has drifted; needs no passwords' },
    'allow-loss': { help: 'apply changes that can lose data, marked with ! in the plan, without asking' },
    'allow-delete': { help: 'delete the resources that are annotated with odradek/delete' },
    throttle: { value: 'BYTES', help: 'bytes that each broker may copy per second for new replicas' },
    'print-schema': { help: 'print a JSON Schema of the YAML, for editors' },
    ...registryOption,
    ...connectOption
  },
  exitCodes: {
    1: 'invalid input, missing consent, a failed write or a failed connector',
    2: 'with --check: the cluster differs from the files, or a declared connector has failed'
  },
  most: Number.POSITIVE_INFINITY
}

const DIFFERS = 2

export async function apply(argv: readonly string[], io: CommandIo): Promise<number> {
  const args = readArguments(spec, argv, io)
  if (args === undefined) return 0

  const hasFiles = args.rest.length > 0
  if (hasFiles === args.has('print-schema')) throw usageError(`usage: odradek ${spec.usage}, or --print-schema`)
  if (args.has('print-schema')) {
    const { createEditorSchema } = await import('@odradek/operations/apply')
    io.out(`${JSON.stringify(createEditorSchema(), null, 2)}\n`)
    return 0
  }

  const name = args.text('last-applied')
  const misplaced = (name === undefined ? ['additive', 'new-cluster'] : ['complete', 'check']).find((flag) =>
    args.has(flag)
  )
  if (misplaced !== undefined)
    throw usageError(`--${misplaced} ${name === undefined ? 'needs' : 'cannot be used with'} --last-applied`)

  const throttle = args.number('throttle', 1)
  const { formatPlan, planApply, planSinceLastApplied, readDeclarations, SeenFiles } = await import(
    '@odradek/operations/apply'
  )
  const { withApplyClients } = await import('./support/apply-clients.ts')
  const files = new SeenFiles()
  const declarations = await readDeclarations(args.rest, {
    cwd: io.cwd,
    env: io.env,
    seen: files,
    defersPasswords: args.has('check') || name !== undefined,
    input: args.rest.includes('-') ? io.input : undefined
  })

  const allowsLoss = args.has('allow-loss')
  const needsRegistry = () => declarations.subjects.length > 0
  return await withApplyClients(args, io, needsRegistry, async (clients, address, kafka) => {
    const plan =
      name === undefined
        ? await planApply(clients, declarations, {
            isComplete: args.has('complete'),
            isCheck: args.has('check'),
            allowsLoss
          })
        : await planSinceLastApplied(
            { ...clients, producer: kafka.producer(), openConsumer: (options) => kafka.consumer(options) },
            declarations,
            {
              name,
              isAdditive: args.has('additive'),
              isNewCluster: args.has('new-cluster'),
              allowsLoss,
              signal: io.signal
            }
          )
    io.out(formatPlan(plan, { address }))
    return await runPlan(plan, { args, io, throttle, files })
  })
}

async function runPlan(
  plan: Plan,
  { args, io, throttle, files }: { args: Arguments; io: CommandIo; throttle: number | undefined; files: SeenFiles }
): Promise<number> {
  const { executePlan, formatProblems, hasLosses, requireExecutable } = await import('@odradek/operations/apply')

  if (args.has('dry-run') || args.has('check')) {
    requireExecutable(plan, { allowsLoss: true, allowsDeletion: true })
    if (plan.changes.length > 0) io.out('Nothing was changed.\n')
    return args.has('check') && plan.changes.length + plan.faults.length > 0 ? DIFFERS : 0
  }

  // Prompt only for a plan that is executable and visible in the terminal.
  const canAsk = io.isInputTerminal && io.isOutputTerminal && !args.rest.includes('-')
  const allowsDeletion = args.has('allow-delete')
  requireExecutable(plan, { allowsLoss: canAsk || args.has('allow-loss'), allowsDeletion })
  if (hasLosses(plan) && !args.has('allow-loss') && !(await isConfirmed(io))) {
    io.err('Nothing was changed.\n')
    return 1
  }

  const { say, show } = createProgressBar(io)
  let said: string | undefined
  const outcome: Outcome = await executePlan(plan, {
    allowsLoss: true,
    allowsDeletion,
    signal: io.signal,
    throttle,
    files,
    onProgress({ step, share, leftMs, obstacle = step }) {
      if (obstacle !== said) say(obstacle)
      said = obstacle
      if (share !== undefined) show({ share, leftMs })
    }
  })

  if (outcome.failures.length === 0) {
    if (plan.changes.length > 0) io.out('Applied.\n')
    if (outcome.faults.length === 0) return 0

    say(`${formatProblems(outcome.faults)}\nFix the cause, and restart the failed connectors or tasks.`)
    return 1
  }

  const done = outcome.done.length === 0 ? '' : `Done so far:\n${outcome.done.map((line) => `  ${line}\n`).join('')}`
  say(`${done}${formatProblems(outcome.failures)}\nThe plan was not completed. Run the command again to continue.`)
  return 1
}

async function isConfirmed(io: CommandIo): Promise<boolean> {
  const { unlessAborted } = await import('@odradek/world')
  io.out('Apply this plan, with the losses that are marked with "!"? [y/N] ')

  const input = io.input[Symbol.asyncIterator]()
  const typed = await unlessAborted(input.next(), io.signal).catch(() => undefined)
  void input.return?.()
  return typed?.done === false && /^y(es)?$/i.test(Buffer.from(typed.value).toString().trim())
}
