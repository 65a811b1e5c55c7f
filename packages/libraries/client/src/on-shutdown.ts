// The only signal handlers of the library. Nothing installs them unless the application calls this function.
import { atApplicationStop } from '@odradek/world/node'
import { invalidConfig } from './options.ts'

/**
 * Calls `close` once, when the process is asked to stop or restart: by Ctrl-C, a file watcher, a closed terminal or a
 * supervisor. The process exits when nothing keeps it running, so close your own servers too. If the shutdown hangs,
 * another Ctrl-C after the first second exits with code 130. An error of `close` is left uncaught.
 */
export function onShutdown(close: () => unknown): void {
  if (typeof close !== 'function') throw invalidConfig('onShutdown() takes a function: onShutdown(() => kafka.close())')
  atApplicationStop(close)
}
