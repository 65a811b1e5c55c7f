// One process of the cluster that `odradek start --brokers N` runs.

import { formatNewDirectories } from '@odradek/server/format'
import { planConsole } from '@odradek/server/node-console'
import { makePrivateFolder, runServer } from '@odradek/server/run-server'
import type { NodeTask } from '@odradek/server/start-cluster'
import { createMemoryDisk, signalStop } from '@odradek/world/node'

const OF_THE_NODE = ['process.roles', 'node.id', 'listeners', 'controller.quorum.voters', 'log.dirs']

/** `odradek __node TASK`, the task as JSON. */
export async function runNode([text]: readonly string[]): Promise<number> {
  const { clusterId, properties, overrides, logLevel, isEphemeral, brokers } = JSON.parse(text) as NodeTask
  // Stops this broker when its parent process ends, or asks for it with its only message.
  process.once('disconnect', signalStop).once('message', signalStop)
  try {
    return await runServer({
      properties,
      // Settings that must differ between the nodes take precedence over variables of the shell.
      overrides: new Map([...OF_THE_NODE.map((name) => [name, properties[name]] as const), ...overrides]),
      logLevel,
      memoryShare: 1 / brokers,
      // All nodes of the cluster stop together.
      patienceMs: 500,
      disk: isEphemeral ? createMemoryDisk() : undefined,
      prepare: async (world, config) => {
        if (!isEphemeral) for (const path of config.logDirs) makePrivateFolder(path)
        await formatNewDirectories(world, config, clusterId)
      },
      console: false,
      onStarted: (server) => process.send?.(planConsole(server))
    })
  } finally {
    process.off('disconnect', signalStop).off('message', signalStop)
    if (process.connected) process.disconnect?.()
  }
}
