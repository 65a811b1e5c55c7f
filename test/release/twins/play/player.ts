// The process of one side. It plays the scenarios that its parent sends, one at a time.
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { hasUpgrade, type Outcome, type Scenario } from '../scenario.ts'
import { play } from './play.ts'
import { loadRelease } from './release.ts'
import { redirectAdapterClients } from './virtual-globals.ts'

export interface PlayRequest {
  readonly scenario: Scenario
  readonly schedule: number
  readonly checkout: string
  readonly initialCheckout: string
  /** Whether this is the side of the old release. */
  readonly isOld: boolean
  readonly isTraced: boolean
}

export interface PlayResponse {
  readonly outcome: Outcome
  /** Since the process started. */
  readonly cpuSeconds: number
}

redirectAdapterClients()
process.on('disconnect', () => process.exit())
process.on('message', async ({ checkout, initialCheckout, isOld, ...rest }: PlayRequest) => {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-twins-'))
  const releases = {
    release: loadRelease(checkout, { isOld }),
    initialRelease: loadRelease(initialCheckout, { isOld: isOld || hasUpgrade(rest.scenario) })
  }
  const outcome = await play({ ...rest, ...releases, folder: folder.path }).finally(folder.remove)

  const { user, system } = process.cpuUsage()
  process.send?.({ outcome, cpuSeconds: (user + system) / 1e6 } satisfies PlayResponse)
})
