// Deletes the steps and settings of a scenario that a finding does not need.
import type { Scenario } from './scenario.ts'

type Path = readonly string[]
type Tree = Record<string, unknown>

const REQUIRED = /^(mode|program|program\.kind|steps|topics|topics\.\w+)$/

const follow = (root: object, path: Path) => path.reduce((tree, key) => tree[key] as Tree, root as Tree)

export async function shrink(
  scenario: Scenario,
  stillFails: (candidate: Scenario) => Promise<boolean>
): Promise<Scenario> {
  let smallest = scenario
  const tryInstead = async (candidate: Scenario): Promise<boolean> => {
    const fails = await stillFails(candidate)
    if (fails) smallest = candidate
    return fails
  }

  const pruneProperties = async (path: Path): Promise<void> => {
    for (const [key, value] of Object.entries(follow(smallest, path))) {
      const candidate = structuredClone(smallest)
      delete follow(candidate, path)[key]
      const isRequired = REQUIRED.test([...path, key].join('.'))
      const isObject = typeof value === 'object' && !Array.isArray(value)

      if (!isRequired && JSON.stringify(value) === '{}') smallest = candidate
      else if ((isRequired || !(await tryInstead(candidate))) && isObject) await pruneProperties([...path, key])
    }
  }

  for (let index = scenario.steps.length - 1; index >= 0; index--)
    await tryInstead({ ...smallest, steps: smallest.steps.toSpliced(index, 1) })
  await pruneProperties([])
  return smallest
}
