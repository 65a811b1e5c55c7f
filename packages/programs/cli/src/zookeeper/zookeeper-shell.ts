// Runs the plug-in's zookeeper-shell.
import { loadZooKeeperShell } from '@odradek/server/plugin-commands'
import { processIo } from '../tool/tool.ts'

export async function main(argv: readonly string[]): Promise<number> {
  const { run } = await loadZooKeeperShell()
  return await run(argv, processIo)
}
