// Shows the progress of a long command: a progress bar on a terminal, and otherwise a periodic log line.
import { progressText } from '@odradek/operations/tasks'
import type { CommandIo } from './io.ts'

const BAR_WIDTH = 24
const TERMINAL_MS = 200
const LOG_MS = 10_000

export function createProgressBar(io: CommandIo) {
  const clear = (): void => void (io.isErrorTerminal && io.err('\r\x1b[K', { isStyled: true }))
  const now = (): number => io.world?.clock.now() ?? Date.now()
  let shownMs = now()
  return {
    clear,
    say(line: string): void {
      clear()
      io.err(`${line}\n`)
    },
    show({ label = '', share, leftMs }: { label?: string; share: number; leftMs: number | undefined }): void {
      if (now() - shownMs < (io.isErrorTerminal ? TERMINAL_MS : LOG_MS)) return
      shownMs = now()
      const bar = '#'.repeat(Math.floor(BAR_WIDTH * share)).padEnd(BAR_WIDTH)
      clear()
      io.err(`${label} [${bar}] ${progressText(share, leftMs)}${io.isErrorTerminal ? '' : '\n'}`.trimStart())
    }
  }
}
