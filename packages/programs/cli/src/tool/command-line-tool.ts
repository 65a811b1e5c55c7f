// The common part of tools with sub-commands (command-line.ts).

import type { Arguments } from './command-line.ts'
import type { Group, Option } from './command-line-definition.ts'
import { BROKERS_HELP, CONTROLLERS_HELP } from './help-texts.ts'
import type { Target } from './tool.ts'

/** The options that name a cluster by its brokers or by its controllers. */
export const bootstrapOptions = (group: Group): readonly Option[] => [
  { long: '--bootstrap-server', group, help: BROKERS_HELP },
  { long: '--bootstrap-controller', group, help: CONTROLLERS_HELP }
]

export const parseTarget = (args: Arguments): Target => ({
  bootstrapServer: args.value('--bootstrap-server'),
  bootstrapController: args.value('--bootstrap-controller'),
  commandConfig: args.value('--command-config')
})
