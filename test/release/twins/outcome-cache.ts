// Keeps outcomes between runs. A play is deterministic, so it depends only on the sources of the product and of the
// player, the scenario and the schedule.
import { hash } from 'node:crypto'
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { CACHE_FOLDER, hashFiles } from './checkout.ts'
import type { PlayRequest } from './play/player.ts'
import type { Outcome } from './scenario.ts'

const productHashes = new Map<string, string>()

function hashProduct(folder: string): string {
  const productHash = productHashes.get(folder) ?? hashFiles(folder, 'packages/*/src/**/*.ts')
  productHashes.set(folder, productHash)
  return productHash
}

const toKey = ({ scenario, schedule, initialCheckout, isOld }: PlayRequest): string =>
  hash(
    'sha1',
    JSON.stringify([scenario, schedule, hashProduct(initialCheckout), isOld && scenario.mode === 'recommended'])
  )

export class OutcomeCache {
  readonly #file: string
  readonly #outcomes = new Map<string, Outcome>()

  constructor(checkout: string) {
    const playerHash = hashFiles(import.meta.dirname, '{scenario.ts,play/*.ts,programs/*.ts}')
    this.#file = join(CACHE_FOLDER, `${hashProduct(checkout)}-${playerHash}-${process.version}.jsonl`)
    mkdirSync(CACHE_FOLDER, { recursive: true })
    const lines = existsSync(this.#file) ? readFileSync(this.#file, 'utf8').split('\n').slice(0, -1) : []
    for (const line of lines) this.#outcomes.set(...(JSON.parse(line) as [string, Outcome]))
  }

  get(request: PlayRequest): Outcome | undefined {
    return this.#outcomes.get(toKey(request))
  }

  set(request: PlayRequest, outcome: Outcome): void {
    this.#outcomes.set(toKey(request), outcome)
    appendFileSync(this.#file, `${JSON.stringify([toKey(request), outcome])}\n`)
  }
}
