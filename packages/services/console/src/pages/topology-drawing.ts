// Draws a streams application as SVG from top to bottom. The coordinator knows the subtopologies with their input and
// internal topics, but neither the processors nor the output topics.
import type { Subtopology } from '@odradek/operations'
import { type Html, html, rooted } from './html.ts'
import { address } from './page-parts.ts'

const WIDTH = 250
const HEIGHT = 32
const GAP_X = 20
const GAP_Y = 34
const LETTERS_MAX = 32

type Edge = readonly [from: string, to: string]

export function drawTopology(subtopologies: readonly Subtopology[]): Html {
  // Topic names have no spaces, so no topic can have the name of a subtopology.
  const subtopologyName = ({ id }: Subtopology): string => `Subtopology ${id}`
  const parts = new Set(subtopologies.map(subtopologyName))
  const stores = new Set(subtopologies.flatMap(({ changelogs }) => changelogs))
  const edges = subtopologies.flatMap((one) => [
    ...one.sources.map((topic): Edge => [topic, subtopologyName(one)]),
    ...[...one.sinks, ...one.changelogs]
      .filter((topic) => !one.sources.includes(topic))
      .map((topic): Edge => [subtopologyName(one), topic])
  ])
  const rows = layOutRows([...parts, ...edges.flat()], edges)
  const width = Math.max(1, ...rows.map(({ length }) => length)) * (WIDTH + GAP_X)
  const places = new Map(
    rows.flatMap((row, depth) =>
      row.map((name, index) => [
        name,
        { x: width / 2 + (index - (row.length - 1) / 2) * (WIDTH + GAP_X), y: 1 + depth * (HEIGHT + GAP_Y) }
      ])
    )
  )
  const arrows = edges.map((edge) => {
    const [from, to] = edge.map((name) => places.get(name) ?? { x: 0, y: 0 })
    const [top, bend] = [from.y + HEIGHT, to.y - GAP_Y / 2]
    return html`<path d="M${from.x} ${top}C${from.x} ${bend + 8} ${to.x} ${bend - 12} ${to.x} ${to.y}m-4 -6l4 6l4 -6"/>`
  })
  const boxes = Array.from(places, ([name, { x, y }]) => {
    const label = name.length > LETTERS_MAX ? `…${name.slice(1 - LETTERS_MAX)}` : name
    const box = html`<title>${name}</title><rect x="${x - WIDTH / 2}" y="${y}" width="${WIDTH}" height="${HEIGHT}" rx="${parts.has(name) ? 16 : 3}"/><text x="${x}" y="${y + 20}">${label}</text>`
    return parts.has(name)
      ? html`<g>${box}</g>`
      : html`<a href="${rooted(address('topics', name))}" class="${stores.has(name) && 'store'}">${box}</a>`
  })
  const height = Math.max(0, rows.length * (HEIGHT + GAP_Y) - GAP_Y + 2)
  return html`<div class="scroll"><svg class="topology" width="${width}" height="${height}" aria-label="Topology">${arrows}${boxes}</svg></div>`
}

/** Places each node below its inputs. A cycle is broken at one of its nodes. */
function layOutRows(names: readonly string[], edges: readonly Edge[]): string[][] {
  const left = new Set(names)
  const rows: string[][] = []
  // Fill the rows from the bottom, so that an input topic is directly above the subtopology that reads it.
  while (left.size > 0) {
    const feeding = new Set(edges.filter(([, to]) => left.has(to)).map(([from]) => from))
    const free = [...left].filter((name) => !feeding.has(name))
    rows.unshift(free.length > 0 ? free : [...left].slice(0, 1))
    for (const name of rows[0]) left.delete(name)
  }
  // A changelog topic has no reader, so move it up to its subtopology.
  const placed = rows.map((row, depth) => (depth === rows.length - 1 ? [] : row))
  for (const name of rows.at(-1) ?? []) {
    const inputs = new Set(edges.filter(([, to]) => to === name).map(([from]) => from))
    placed[rows.slice(0, -1).findLastIndex((row) => row.some((one) => inputs.has(one))) + 1].push(name)
  }
  return placed
}
