// The startup of a broker, and its memory without clients.
import { setTimeout } from 'node:timers/promises'
import { type BrokerOptions, startBroker, temporaryDir } from '../../test/support/brokers.ts'
import { alternate, type Round, type Row } from '../rounds.ts'
import { answersApiVersions, residentMegabytes } from '../support.ts'
import { apacheVersions } from '../versions.ts'
import { APACHE, apacheOptions } from './compare.ts'

/** An idle broker collects the garbage of its startup after 2 s. */
const SETTLE_MS = 3000

function createRound(options: BrokerOptions): Round {
  const dataDir = temporaryDir('idle')
  return async () => {
    let startMs = 0
    const onSpawn = (): void => {
      startMs = performance.now()
    }
    await using broker = await startBroker({ ...options, dataDir, pollMs: 3, onSpawn })
    while (!(await answersApiVersions(broker.port))) await setTimeout(3)
    const startupMs = performance.now() - startMs

    await setTimeout(SETTLE_MS)
    return [
      ['idle', 'ms from startup to the first response', startupMs],
      ['idle', 'resident MB without clients', residentMegabytes(broker.pid)]
    ]
  }
}

export const idleRow: Row = {
  seconds: 35,
  install: apacheVersions,
  measure(plan) {
    const parties = new Map(plan.builds.map((build) => [build.name, createRound({ builtPackage: build.package })]))
    // The warm-up formats the data directory and saves the compiled code.
    return alternate(plan, parties.set(APACHE, createRound(apacheOptions())), { warmUps: 1, rounds: 5 })
  }
}
