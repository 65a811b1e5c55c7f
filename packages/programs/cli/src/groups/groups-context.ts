import type { Admin } from '@odradek/client'
import type { Options } from '../tool/options.ts'
import type { ToolIo } from '../tool/tool.ts'

/** The common parts of all actions of commands about groups. */
export interface GroupsContext {
  readonly admin: Admin
  readonly options: Options
  readonly io: ToolIo
  readonly timeoutMs: number
}
