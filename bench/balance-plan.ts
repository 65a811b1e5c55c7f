// node bench/balance-plan.ts: plans for 100,000 partitions of three replicas on 100 brokers, ten of them new. It prints
// the CPU time of the plan and of its longest step, between which the event loop is free.
import { createPrng } from '../packages/base/src/index.ts'
import { balanceSteps, type Steps } from '../packages/placement/src/index.ts'

function cpuMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

function time<Result>(what: string, steps: Steps<Result>, count: (result: Result) => number | undefined): void {
  const startMs = cpuMs()
  for (let lastMs = startMs, longestMs = 0; ; ) {
    const step = steps.next()
    const nowMs = cpuMs()
    longestMs = Math.max(longestMs, nowMs - lastMs)
    lastMs = nowMs
    if (!step.done) continue
    console.log(
      `${what}: ${count(step.value)} moves in ${Math.round(nowMs - startMs)} ms, longest step ${Math.round(longestMs)} ms`
    )
    return
  }
}

const random = createPrng(1)
const brokers = Array.from({ length: 100 }, (_, id) => ({ id, rack: `r${id % 3}` }))
const partitions = Array.from({ length: 100_000 }, (_, partition) => ({
  topic: `t${partition % 1000}`,
  partition,
  replicas: random.shuffle([0, 1, 2]).map((rack) => 3 * random.below(30) + rack),
  bytes: Math.round(1e9 * random.float() ** 4),
  writeRate: 1e5 * random.float() ** 4,
  readRate: 0
}))
time('the whole plan', balanceSteps(partitions, brokers), ({ length }) => length)
