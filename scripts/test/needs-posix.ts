// The test files that the quick run leaves out on Windows.
import { readFileSync } from 'node:fs'

/** A call of a POSIX tool, or a symbolic link, for which Windows wants a privilege. */
const USES_TOOL = /(spawn|execFile)(Sync)?\('(sh|openssl|mkfifo)'|symlinkSync\(|from '\.\/certificates\.ts'/
/** Checks of the repository itself, which are the same on every system, and tests of permissions and signals. */
const BY_NAME = /\/test\/house\/|\/(server-log|supervisor)\.test\.ts$/

export function needsPosix(file: string): boolean {
  return BY_NAME.test(file.replaceAll('\\', '/')) || USES_TOOL.test(readFileSync(file, 'utf8'))
}
