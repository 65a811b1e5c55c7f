// Gives a command stand-ins for the packages that do its work, so that it starts no node and opens no connection.
import { registerHooks } from 'node:module'

const REGISTRY = 'odradekStandIns'
const standIns: Record<string, object> = {}
Reflect.set(globalThis, REGISTRY, standIns)

registerHooks({
  resolve(specifier, context, next) {
    const key = `${context.parentURL} ${specifier}`
    if (standIns[key] === undefined) return next(specifier, context)
    const source = `export const { ${Object.keys(standIns[key])} } = ${REGISTRY}[${JSON.stringify(key)}]`
    return { url: `data:text/javascript,${encodeURIComponent(source)}`, shortCircuit: true }
  }
})

/** Loads a file below `packages` for the first time. Only this file sees the stand-ins, which are exports by specifier. */
export function importWith(path: string, imports: Record<string, object>) {
  const { href } = new URL(`../../../packages/${path}`, import.meta.url)
  for (const [specifier, exports] of Object.entries(imports)) standIns[`${href} ${specifier}`] = exports
  return import(href)
}
