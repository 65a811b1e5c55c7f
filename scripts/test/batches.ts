// Decides which test files share a process. Loading and warming up the sources costs more than most files do.
// The batches depend only on the list of files, so the same command repeats a failure.
import { readFileSync } from 'node:fs'

/** A file that changes or measures its process has one for itself. */
const USES_PROCESS =
  /process\.(env\.\w+ \S*(?<![=!])= |chdir|on\(|once\(|argv|exitCode|memoryUsage|getActiveResourcesInfo)|globalThis|maxRSS|\/node-test|node:v8|\/proc\/self|(?<!\.)\bmock\.|^\/\/ Runs alone/m

export const needsOwnProcess = (file: string): boolean => USES_PROCESS.test(readFileSync(file, 'utf8'))

/** `files` are sorted, so that neighbours load the same sources. Too large batches leave a core idle at the end. */
export function toBatches(files: readonly string[], sizeMax: number, sizeOf = (_file: string) => 1): string[][] {
  const { alone = [], shared = [] } = Object.groupBy(files, (file) => (needsOwnProcess(file) ? 'alone' : 'shared'))
  const batches: string[][] = []
  let size = Infinity
  for (const file of shared) {
    size += sizeOf(file)
    if (size <= sizeMax) batches[batches.length - 1].push(file)
    else {
      batches.push([file])
      size = sizeOf(file)
    }
  }
  return [...batches, ...alone.map((file) => [file])]
}
