// Packages the Helm chart together with the repository's LICENSE and NOTICE, which every distributed copy must include.
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { root } from '../setup.mjs'

/** Writes odradek-VERSION.tgz to the folder `out`. */
export function packageChart(out) {
  const staged = mkdtempSync(join(tmpdir(), 'odradek-chart-'))
  try {
    cpSync(join(root, 'deploy/helm/odradek'), staged, { recursive: true })
    for (const file of ['LICENSE', 'NOTICE']) cpSync(join(root, file), join(staged, file))
    execFileSync('helm', ['package', staged, '--destination', out], { stdio: 'pipe' })
  } finally {
    rmSync(staged, { recursive: true })
  }
}
