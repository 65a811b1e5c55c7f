// Reads the doc comments of classes and interfaces. The formatter puts every member on a line of its own, behind two
// blanks.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

export interface Member {
  readonly name: string
  readonly doc: string
}

const MEMBER =
  /^(?: {2}\/\*\*((?:(?!\*\/)[\s\S])*)\*\/\n)? {2}(?:(?:readonly|async|get|override) )*'?(\w[\w.]*)'?(?:\??[:(<]| =)/gm

/** The public members of a class, an interface or a constant object of `packages/FILE`, without inherited ones. */
export function members(file: string, type: string): Member[] {
  const source = readFileSync(join(import.meta.dirname, '../../packages', file), 'utf8')
  const [body] =
    new RegExp(`^(?:export )?(?:abstract )?(?:class|interface|const) ${type}\\b[\\s\\S]*?^}`, 'm').exec(source) ?? []
  assert.ok(body !== undefined, `${file} has no ${type}`)
  const found = Array.from(
    body.matchAll(MEMBER).filter(([, doc = '']) => !doc.includes('@deprecated')),
    ([, doc = '', name]) => ({
      name,
      doc: doc
        .replace(/\n +\*?/g, ' ')
        .replace(/ +/g, ' ')
        .trim()
    })
  )
  // An overloaded method has its comment at the first signature.
  return found.filter(({ name }, at) => name !== 'constructor' && found.findIndex((one) => one.name === name) === at)
}
