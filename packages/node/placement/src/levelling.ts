// Evens out bytes, traffic, replicas and leaders. Each measure has a tolerance band around its mean, and the imbalance
// is the weighted sum of the squared distances from the bands. Every step lowers that sum, so steps never form a cycle,
// however often a plan is interrupted and recomputed. The step that lowers it most goes first, which keeps the moves
// few.
import type { Steps } from '@odradek/world'
import { type Holder, type Layout, leaderTraffic, MEASURES, type Placed } from './layout.ts'
import { isNegligible, USED, usedShare } from './space.ts'

const [BYTES, TRAFFIC, REPLICAS, LEADERS] = MEASURES.keys()
/** Lower bounds for the means, so that a nearly empty or idle cluster is balanced by counts. */
const MEAN_BYTES_MIN = 10_000_000
const MEAN_TRAFFIC_MIN = 500_000
/** A move must gain more than this share of the replica's weight, or a large log would move for a slight gain. */
const COPY_COST = 0.02
const CANDIDATES_MAX = 128
const PASSES_MAX = 20

interface Band {
  readonly low: number
  readonly high: number
  readonly weight: number
}

const distance = ({ low, high }: Band, load: number): number => Math.max(0, low - load, load - high) ** 2

function createBands(holders: readonly Holder[]): Band[] {
  const means = MEASURES.map((_, at) => holders.reduce((sum, { loads }) => sum + loads[at], 0) / holders.length)
  const around = (mean: number, meanMin: number, tolerance: number): Band => {
    const scale = Math.max(mean, meanMin)
    return { low: mean - scale * tolerance, high: mean + scale * tolerance, weight: 1 / scale ** 2 }
  }
  const whole = (mean: number, weight: number): Band => ({
    low: Math.floor(mean),
    high: Math.ceil(mean),
    weight: weight / Math.max(1, means[REPLICAS]) ** 2
  })
  return [
    around(means[BYTES], MEAN_BYTES_MIN, 0.1),
    around(means[TRAFFIC], MEAN_TRAFFIC_MIN, 0.2),
    whole(means[REPLICAS], 1e-2),
    whole(means[LEADERS], 1e-6)
  ]
}

function hasRoom(from: Holder, { disks }: Holder, bytes: number): boolean {
  if (disks.length === 0 || Math.max(usedShare(disks, bytes), usedShare([disks[0]], bytes)) <= USED.balancing)
    return true
  // Brokers on one file system are equally full.
  return isNegligible(disks[0], bytes) && usedShare(disks) <= usedShare(from.disks) + 0.01
}

export class Levelling {
  readonly #layout: Layout
  readonly #bands: readonly Band[]
  readonly #reached = new Map<string, boolean>()
  #steps = 0

  constructor(layout: Layout) {
    this.#layout = layout
    this.#bands = createBands(layout.open)
  }

  *run(): Steps {
    for (let pass = 0, before = -1; pass < PASSES_MAX && this.#steps > before; pass++) {
      before = this.#steps
      this.#reached.clear()
      yield* this.#changeLeaders(TRAFFIC)
      for (const measure of [BYTES, TRAFFIC, REPLICAS]) {
        if (!(yield* this.#moveReplicas(measure))) return
      }
      yield* this.#changeLeaders(LEADERS)
    }
  }

  #gain(measure: number, from: Holder, to: Holder, amount: number): number {
    const band = this.#bands[measure]
    const before = distance(band, from.loads[measure]) + distance(band, to.loads[measure])
    const after = distance(band, from.loads[measure] - amount) + distance(band, to.loads[measure] + amount)
    // A mere exchange of two loads must not look like a gain through rounding.
    return Math.abs(before - after) <= before * 1e-9 ? 0 : (before - after) * band.weight
  }

  /** The first replica is the preferred leader, so reordering replicas moves leadership without copying data. */
  *#changeLeaders(measure: number): Steps {
    const { holders, placed: all } = this.#layout
    for (const [index, placed] of all.entries()) {
      if (index % 256 === 0) yield
      const from = holders.get(placed.replicas[0])
      if (from === undefined || from.broker.isClosed || placed.source.isPinned) continue
      let [best, bestGain] = [from, 0]
      for (const id of placed.replicas) {
        const to = holders.get(id)
        if (to === undefined || to === from || to.broker.isClosed) continue
        const trafficGain = this.#gain(TRAFFIC, from, to, leaderTraffic(placed.source))
        const gain = trafficGain + this.#gain(LEADERS, from, to, 1)
        if (gain > bestGain && (measure === LEADERS || trafficGain > 0)) [best, bestGain] = [to, gain]
      }
      if (best === from) continue
      this.#layout.change(placed, [best.id, ...placed.replicas.filter((id) => id !== best.id)], MEASURES[measure])
      this.#steps++
    }
  }

  /** Returns false if the best move must wait for a slot, because a worse substitute would cost an extra move. */
  *#moveReplicas(measure: number): Steps<boolean> {
    const exhausted = new Map(this.#layout.open.map((holder) => [holder, new Set<Holder>()]))
    const byLoad = [...this.#layout.open]
    for (;;) {
      yield
      byLoad.sort((a, b) => a.loads[measure] - b.loads[measure] || a.id - b.id)
      const pair = this.#widestPair(measure, byLoad, exhausted)
      if (pair === undefined) return true
      const [from, to] = pair
      const best = this.#reachesRack(from, to) ? this.#bestToMove(from, to) : undefined
      if (best === undefined) exhausted.get(from)?.add(to)
      else if (to.slots <= 0) return false
      else {
        this.#layout.move(best, from.id, to, MEASURES[measure])
        this.#steps++
      }
    }
  }

  /** Whether any replica can move to that rack. Cached per pass, because often every rack already has a replica. */
  #reachesRack(from: Holder, to: Holder): boolean {
    if (from.broker.rack === to.broker.rack) return true
    const key = `${from.id} ${to.broker.rack}`
    const reaches =
      this.#reached.get(key) ?? from.held.some(({ replicas }) => this.#layout.keepsRacks(replicas, from.id, to.id))
    this.#reached.set(key, reaches)
    return reaches
  }

  #widestPair(measure: number, byLoad: readonly Holder[], exhausted: ReadonlyMap<Holder, ReadonlySet<Holder>>) {
    const { low, high } = this.#bands[measure]
    for (const from of byLoad.toReversed()) {
      const tried = exhausted.get(from)
      for (const to of byLoad) {
        if (to === from || (from.loads[measure] <= high && to.loads[measure] >= low)) break
        if (!tried?.has(to)) return [from, to]
      }
    }
    return undefined
  }

  /** False if moving any amount of the measure gains nothing. */
  #mayGain(measure: number, from: Holder, to: Holder): boolean {
    const { low, high } = this.#bands[measure]
    const [given, taken] = [from.loads[measure], to.loads[measure]]
    return given > taken && (given > high || taken < low)
  }

  #copyCost(bytes: number): number {
    return COPY_COST * bytes ** 2 * this.#bands[BYTES].weight
  }

  /** Among equal gains: the smallest partition of the topic that is spread least evenly between the two. */
  #bestToMove(from: Holder, to: Holder): Placed | undefined {
    const { held } = from
    const countGain = this.#gain(REPLICAS, from, to, 1)
    // Most pairs of brokers are nearly even, and searching all replicas for each of them would find nothing.
    const mayGainLoad = this.#mayGain(BYTES, from, to) || this.#mayGain(TRAFFIC, from, to)
    if (!mayGainLoad && countGain <= this.#copyCost(from.bytesMin)) {
      from.cursor += held.length
      return undefined
    }

    const leaderGain = this.#gain(LEADERS, from, to, 1)
    let best: { placed: Placed; gain: number; skew: number } | undefined
    for (let seen = 0, candidates = 0; seen < held.length && candidates < CANDIDATES_MAX; seen++) {
      if (best !== undefined) candidates++
      const placed = held[from.cursor++ % held.length]
      const { topic, bytes, writeRate = 0 } = placed.source
      const leads = Number(placed.replicas[0] === from.id)
      const traffic = writeRate + leads * leaderTraffic(placed.source)
      let gain = countGain + this.#gain(BYTES, from, to, bytes) + this.#gain(TRAFFIC, from, to, traffic)
      if (gain + Math.min(0, leads * leaderGain) <= this.#copyCost(bytes)) continue
      // A move that overfills its destination makes another move necessary.
      if (to.loads[BYTES] + bytes > this.#bands[BYTES].high) gain /= 2
      if (best !== undefined && gain < best.gain) continue
      const skew = (from.byTopic.get(topic) ?? 0) - (to.byTopic.get(topic) ?? 0) + (leads * Math.sign(leaderGain)) / 4
      if (best?.gain === gain && (skew - best.skew || best.placed.source.bytes - bytes) <= 0) continue
      if (this.#layout.mayMove(placed, from.id, to.id) && hasRoom(from, to, bytes)) best = { placed, gain, skew }
    }
    return best?.placed
  }
}
