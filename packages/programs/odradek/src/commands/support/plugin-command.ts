// Runs the subcommand of a plug-in: parses its arguments, and provides the cluster that the shared options select.
import { type Connection, pluginSubcommands } from '@odradek/server/plugin-commands'
import { readProperties } from '@odradek/server/properties-file'
import { type Arguments, type CommandSpec, readArguments } from './arguments.ts'
import type { CommandIo } from './io.ts'

type PluginSubcommand = keyof typeof pluginSubcommands

export const isPluginSubcommand = (name: string): name is PluginSubcommand => Object.hasOwn(pluginSubcommands, name)

export async function loadPluginSpec(name: PluginSubcommand): Promise<CommandSpec> {
  const command = await pluginSubcommands[name].load()
  if (!('usesRegistry' in command)) return command.spec

  const { registryOption } = await import('./registry.ts')
  return { ...command.spec, options: { ...command.spec.options, ...registryOption } }
}

export async function runPluginCommand(
  name: PluginSubcommand,
  argv: readonly string[],
  io: CommandIo
): Promise<number> {
  const args = readArguments(await loadPluginSpec(name), argv, io)
  if (args === undefined) return 0

  const { run } = await pluginSubcommands[name].load()
  return await run(args, {
    cwd: io.cwd,
    env: io.env,
    // The process handles signals only from the first use of this property.
    get signal() {
      return io.signal
    },
    out: (text) => io.out(text),
    readProperties,
    withCluster: (use) => withCluster(args, io, use)
  })
}

/** Loads its modules lazily, because most commands of plug-ins use no cluster. */
async function withCluster(
  args: Arguments,
  io: CommandIo,
  use: (connection: Connection) => Promise<number>
): Promise<number> {
  const [{ createLogger, withKafka }, { createReporter }, { openRegistry }, { noSuchTopic }] = await Promise.all([
    import('./connect.ts'),
    import('./backup-job.ts'),
    import('./registry.ts'),
    import('./missing-topic.ts')
  ])
  return await withKafka(args, io, (kafka, settings) =>
    use({
      kafka,
      settings,
      logger: createLogger(io),
      reporter: createReporter(io),
      openRegistry: () => openRegistry(args, io),
      noSuchTopic
    })
  )
}
