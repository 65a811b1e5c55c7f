// Simplifies a topology before it is built. Some optimisations always apply. The others need `topology.optimization`
// and change topics and stores, so that setting must not be changed for an application that has already run.
import { topologyInvalid } from '../errors.ts'
import { movedValues } from '../serdes/moved-values.ts'
import type { GraphNode, LogicalGraph, Optimisation, Repartition } from './graph.ts'
import { describeRepartition, repartitionNode } from './repartition.ts'

export function optimise(graph: LogicalGraph, enabled: ReadonlySet<Optimisation>): void {
  mergeSources(graph)
  if (enabled.has('reuse.ktable.source.topics')) {
    for (const { traits } of graph.nodes) {
      if (traits.isTableSource) traits.usesSourceAsChangelog = true
    }
  }
  if (enabled.has('merge.repartition.topics')) mergeRepartitions(graph)
  if (enabled.has('single.store.self.join')) {
    for (const node of graph.nodes) optimiseSelfJoin(node)
  }
  dropNullKeys(graph)
  markVersioned(graph)
}

/** Reads topics only once when several streams use them. */
function mergeSources({ root }: LogicalGraph): void {
  const byTopic = new Map<string, GraphNode>()
  for (const node of [...root.children]) {
    const { source } = node.traits
    if (source === undefined) continue
    for (const topic of source.pattern === undefined ? source.topics : [String(source.pattern)]) {
      const main = byTopic.get(topic)
      if (main === undefined) byTopic.set(topic, node)
      else if (main !== node) mergeSource(root, main, node)
    }
  }
}

function mergeSource(root: GraphNode, main: GraphNode, node: GraphNode): void {
  const sourceTopics = ({ traits: { source } }: GraphNode): string => [...(source?.topics ?? [])].sort().join()
  if (sourceTopics(main) !== sourceTopics(node))
    throw topologyInvalid(
      `${main.name} (${sourceTopics(main)}) and ${node.name} (${sourceTopics(node)}) share only some of their topics: read the same ones`
    )
  if (JSON.stringify(main.traits.source?.offsetReset) !== JSON.stringify(node.traits.source?.offsetReset))
    throw topologyInvalid(
      `${sourceTopics(main)} is read twice with different offset reset policies: give both the same offsetReset`
    )
  for (const child of [...node.children]) {
    node.abandon(child)
    main.adopt(child)
  }
  root.abandon(node)
}

/** Searches the node and its ancestors depth-first, and returns the first match. */
function findUpwards(node: GraphNode, matches: (node: GraphNode) => boolean): GraphNode | undefined {
  if (matches(node)) return node
  for (const parent of node.parents) {
    const found = findUpwards(parent, matches)
    if (found !== undefined) return found
  }
  return undefined
}

/** A repartition topic that `merged` has replaced, and its former neighbours. */
interface Replaced {
  readonly node: GraphNode
  readonly merged: GraphNode
  readonly parent: GraphNode
  readonly children: readonly GraphNode[]
}

/** Merges repartition topics for the same key. */
function mergeRepartitions(graph: LogicalGraph): void {
  const replaced: Replaced[] = []
  for (const [changer, repartitions] of repartitionsByKey(graph)) {
    if (repartitions.size === 0) continue
    const merged = mergedRepartition(graph, changer, [...repartitions])
    merged.priority = changer.priority
    for (const repartition of repartitions) {
      const branch = findUpwards(repartition, ({ parents }) => parents.has(changer))
      if (branch === undefined) continue
      merged.adopt(branch)
      changer.abandon(branch)
      const [parent] = repartition.parents
      const children = [...repartition.children]
      moveChildren(children, repartition, parent)
      parent.abandon(repartition)
      replaced.push({ node: repartition, merged, parent, children })
    }
    changer.adopt(merged)
  }

  // Topics are added last, so that they change no name. Ancestors come first, because their topics may suffice.
  replaced.sort((a, b) => a.node.priority - b.node.priority)
  for (const [parent, group] of Map.groupBy(replaced, (each) => each.parent)) {
    const children = group.flatMap((each) => each.children).filter((child) => parent.children.has(child))
    // Two topics may differ in their partition counts.
    const [origin, other] = findOrigins(parent)
    const isPartitioned = other === undefined && origin.traits.repartition !== undefined
    const added = children.length > 0 && !isPartitioned ? [repartitionAgain(graph, group[0])] : []
    for (const node of added) moveChildren(children, parent, node)
    for (const { node, merged } of group) {
      const successors = [merged, ...added].map(({ name }) => name)
      graph.topology.replaceCopartitioned(node.name, successors)
    }
  }
}

function moveChildren(children: readonly GraphNode[], from: GraphNode, to: GraphNode): void {
  for (const child of children) {
    from.abandon(child)
    to.adopt(child)
  }
}

function mayChangeKey({ changes, traits }: GraphNode): boolean {
  return changes === 'key' || traits.mayChangeKey === true
}

/** The nearest repartition topic, change of the key or root on each path to the node. */
function findOrigins(node: GraphNode): GraphNode[] {
  const upstream = new Set([node])
  const origins: GraphNode[] = []
  for (const each of upstream) {
    if (each.traits.repartition !== undefined || mayChangeKey(each) || each.parents.size === 0) origins.push(each)
    else for (const parent of each.parents) upstream.add(parent)
  }
  return origins
}

/** Adds a topic in place of a replaced one, because a `merge` lets some of its records bypass the merged topic. */
function repartitionAgain(graph: LogicalGraph, { node, merged, parent }: Replaced): GraphNode {
  const [own, shared] = [node, merged].map(({ traits }) => traits.repartition as Repartition)
  const serdes = { key: own.key ?? shared.key, value: own.value ?? shared.value }
  // The merged topic may have taken the name, and several operators may have been given the same one.
  let prefix = own.topic.replace(/-repartition$/, '')
  do prefix += '-merge'
  while (graph.nodes.some(({ traits }) => traits.repartition?.topic === `${prefix}-repartition`))

  const topic = `${prefix}-repartition`
  const repartition = describeRepartition(graph, topic, { ...serdes, isMergeable: false })
  const isKeyed = !findOrigins(parent).some(mayChangeKey)
  graph.topology.mergeTopics.set(topic, { ...repartition, isKeyed })

  const added = graph.add(parent, repartitionNode(repartition))
  added.priority = node.priority
  return added
}

function mergedRepartition(graph: LogicalGraph, changer: GraphNode, nodes: readonly GraphNode[]): GraphNode {
  const all = nodes.map(({ traits }) => traits.repartition as Repartition)
  const key = all.find((each) => each.key !== undefined)?.key
  const output = all.find((each) => each.value !== undefined)?.value

  const passed = findPassed(changer, nodes)
  const changing = passed.find(({ changes }) => changes !== 'nothing')
  const value = changing === undefined ? output : movedValues({ output, input: changer.traits.value })
  const advice =
    changing &&
    `Optimization has moved this topic in front of ${changing.name}. If that step changes the type of the value, call repartition() after it`

  const node = repartitionNode(describeRepartition(graph, all[0].topic, { key, value, isMergeable: true, advice }))
  const isOnPath = (child: GraphNode): boolean => passed.includes(child) || nodes.includes(child)
  node.traits.isShared = passed.some(({ children }) => !children.values().every(isOnPath))
  graph.nodes.push(node)
  return node
}

/** The nodes between a change of the key and its repartition topics. */
function findPassed(changer: GraphNode, repartitions: readonly GraphNode[]): GraphNode[] {
  const below = new Set(changer.children)
  for (const node of below) {
    for (const child of node.children) below.add(child)
  }

  const above = new Set(repartitions.flatMap(({ parents }) => [...parents]))
  for (const node of above) {
    for (const parent of node.parents) above.add(parent)
  }
  return [...above.intersection(below)].filter((node) => !repartitions.includes(node))
}

function repartitionsByKey({ nodes }: LogicalGraph): Map<GraphNode, Set<GraphNode>> {
  const byKey = new Map<GraphNode, Set<GraphNode>>()
  for (const node of nodes) {
    if (node.changes === 'key') byKey.set(node, new Set())
    else if (node.traits.repartition?.isMergeable) {
      const changer = findUpwards(node, ({ changes }) => changes === 'key')
      const first = findUpwards(node, ({ changes, traits }) => changes === 'key' || traits.stopsRepartition === true)
      if (changer !== undefined && changer === first) byKey.get(changer)?.add(node)
    }
  }
  for (const merge of nodes.filter(({ traits }) => traits.isMerge)) {
    const below = [...byKey].filter(
      ([changer, repartitions]) =>
        [...repartitions].every((each) => findUpwards(each, ({ parents }) => parents.has(merge)) !== undefined) &&
        findUpwards(merge, ({ parents }) => parents.has(changer)) !== undefined
    )
    byKey.set(merge, new Set(below.flatMap(([, repartitions]) => [...repartitions])))
    for (const [changer] of below) byKey.delete(changer)
  }
  return byKey
}

/** Stores the records only once for a stream that is joined with itself. */
function optimiseSelfJoin(node: GraphNode): void {
  const { selfJoin } = node.traits
  const [parent, other] = node.parents
  if (selfJoin === undefined || parent === undefined || other !== undefined) return
  const right = [...parent.children].find(({ name }) => name === selfJoin.right)
  if (right !== undefined) parent.abandon(right)
  node.traits.isSelfJoin = true
}

/**
 * Drops records without a key before they reach a repartition topic, because they would be dropped downstream anyway.
 * They are kept if a downstream join accepts null keys, or if the topic is shared with other nodes.
 */
function dropNullKeys({ root }: LogicalGraph): void {
  const needed = new Map<GraphNode, boolean>()
  const isNeeded = (node: GraphNode): boolean => {
    const known = needed.get(node)
    if (known !== undefined) return known
    needed.set(node, false)
    let found = false
    for (const child of node.children) {
      if (isNeeded(child) || child.traits.joinsNullKeys) found = true
    }
    needed.set(node, found)
    return found
  }
  isNeeded(root)
  for (const [node, isKept] of needed) {
    if (node.traits.repartition !== undefined && !isKept && !node.traits.isShared) node.traits.dropsNullKeys = true
  }
}

function markVersioned({ nodes }: LogicalGraph): void {
  for (const node of nodes) {
    for (const parent of node.parents) {
      if (isVersioned(parent)) node.traits.onVersionedParent?.(parent)
    }
    if (node.traits.isSuppression && [...node.parents].every(isVersioned))
      throw topologyInvalid('suppress() does not support versioned tables, or tables derived from them')
  }
}

export function isVersioned(node: GraphNode): boolean {
  return node.traits.isVersioned ?? (node.parents.size > 0 && [...node.parents].every(isVersioned))
}
