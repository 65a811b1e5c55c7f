// Resolves YAML aliases with one pass over each document. The library's own `resolve` makes a pass for each alias.
import { type Alias, type Document, isAlias, isCollection, isPair, type Node, visit } from 'yaml'

const targetsByDocument = new WeakMap<Document, ReadonlyMap<Alias, Node | undefined>>()

/** An alias refers to the last node before it that has its anchor. */
export function resolveAlias(alias: Alias, document: Document): Node | undefined {
  const targets = targetsByDocument.getOrInsertComputed(document, () => findTargets(document))
  return targets.get(alias)
}

function findTargets(document: Document): Map<Alias, Node | undefined> {
  const anchors = new Map<string, Node>()
  const targets = new Map<Alias, Node | undefined>()
  visit(document, {
    Node(_, node) {
      if (isAlias(node)) targets.set(node, anchors.get(node.source))
      else if (node.anchor) anchors.set(node.anchor, node)
    }
  })
  return targets
}

/** The number of nodes in a value once its aliases are expanded. Infinity for a value that contains itself. */
export function countExpanded(node: unknown, document: Document, counts = new Map<unknown, number>()): number {
  const count = (child: unknown) => countExpanded(child, document, counts)
  if (isAlias(node)) return count(resolveAlias(node, document))
  if (isPair(node)) return count(node.key) + count(node.value)
  if (!isCollection(node)) return 1

  let total = counts.get(node)
  if (total === undefined) {
    counts.set(node, Infinity)
    total = 1
    for (const item of node.items) total += count(item)
    counts.set(node, total)
  }
  return total
}
