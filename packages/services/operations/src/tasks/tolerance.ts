// Computes how many nodes can fail before a partition rejects writes with acks=all.
import { counted } from '@odradek/base'
import { machineId } from '@odradek/placement'
import type { Target } from './sharing.ts'

/** The worst case: the machines with the most replicas stop first. */
function countSpareNodes(replicas: readonly number[], minIsr: number): number {
  const byMachine = Array.from(Map.groupBy(replicas, machineId).values(), ({ length }) => length).sort((a, b) => b - a)

  let left = replicas.length
  let spare = 0
  for (const count of byMachine) {
    left -= count
    if (left < minIsr) break
    spare++
  }
  return spare
}

/** Lists the least tolerant topics, unless all are equal. Undefined if there are no partitions. */
export function describeTolerance(
  targets: readonly Target[],
  findMinIsr: (topic: string) => number | undefined
): string | undefined {
  if (targets.length === 0) return undefined

  const spare = new Map<string, number>()
  for (const { topic, to } of targets) {
    const count = countSpareNodes(to, findMinIsr(topic) ?? 1)
    spare.set(topic, Math.min(count, spare.get(topic) ?? count))
  }

  const least = spare.values().reduce((a, b) => Math.min(a, b))
  const weakest = [...spare.keys()].filter((topic) => spare.get(topic) === least)
  const more = weakest.length > 1 ? ` and ${weakest.length - 1} more` : ''
  const writes = `writes with acks=all${weakest.length === spare.size ? '' : ` to ${weakest[0]}${more}`}`

  if (least === 0) return `No node may stop: with one down, ${writes} are refused.`
  return `${counted(least, 'node')} may stop, if most voters are still running: with ${least + 1} down, ${writes} are refused.`
}
