// Extracts the files of a release from the git history.
import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { ROOT } from '../releases.ts'

export const hasCommit = (commit: string): boolean =>
  spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status === 0

export interface Overlay {
  readonly folder: string
  readonly commit: string
}

export function extractRelease({ folder, commit }: Overlay, paths: readonly string[]): void {
  execFileSync('git', ['archive', `--output=${join(folder, 'release.tar')}`, commit, ...paths], { cwd: ROOT })
  execFileSync('tar', ['-xf', 'release.tar'], { cwd: folder })
}
