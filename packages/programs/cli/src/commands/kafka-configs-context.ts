// Shared by kafka-configs --describe and --alter: the options, and the handling of admin client errors.
import type { Admin } from '@odradek/client'
import { executionException, wrapped } from '../java.ts'
import type { Options } from '../tool/options.ts'
import { call, firstOf, ToolError, type ToolIo } from '../tool/tool.ts'
import type { Entities } from './kafka-configs-options.ts'

export interface ConfigsContext extends Entities {
  readonly admin: Admin
  readonly options: Options
  readonly io: ToolIo
}

export interface Change {
  readonly add: ReadonlyMap<string, string>
  readonly remove: readonly string[]
}

/** Converts a failure of the broker or controller to the message of Kafka's tool. */
export function asked<T>(options: Options, name: string, made: PromiseLike<T>): Promise<T> {
  const hasController = options.has('bootstrap-controller')
  const cause = (error: unknown): unknown =>
    hasController && (firstOf(error) as { code?: string }).code === 'UNSUPPORTED_VERSION' ? notOfControllers : error
  return wrapped(call(name, made), (error) => executionException(cause(error)))
}

const notOfControllers = new ToolError(
  'This Admin API is not yet supported when communicating directly with the controller quorum.',
  'org.apache.kafka.common.errors.UnsupportedEndpointTypeException'
)
