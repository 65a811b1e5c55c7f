// The oldest supported Node, and the message for an older one. The commands, the built libraries, the wheel and the
// scripts of a checkout all take them from here. Keep this file readable by every Node.

export const oldestNode = '26.0'

/** Undefined if this runtime is supported. Bun and Deno report versions of Node that say little about their features. */
export function findNodeProblem() {
  const { node, bun, deno } = process.versions
  const [major, minor] = node.split('.').map(Number)
  const [oldestMajor, oldestMinor] = oldestNode.split('.').map(Number)
  if (bun || deno || (major - oldestMajor || minor - oldestMinor) >= 0) return undefined
  return `Odradek needs Node ${oldestNode} or later; this is v${node}. Install a newer Node from https://nodejs.org.`
}

export function exitOnOldNode() {
  const problem = findNodeProblem()
  if (problem === undefined) return
  console.error(problem)
  process.exit(1)
}
