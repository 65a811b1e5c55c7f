// Finds the packages of the checkout's node_modules that the wheel, the image and the executable contain.
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { root } from '../setup.mjs'

export const readManifest = (folder) => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))

/** Returns the folder from which a module in `from` would load the package, if it is installed. */
function locate(name, from) {
  const folder = join(from, 'node_modules', name)
  if (existsSync(folder)) return folder
  return from === root ? undefined : locate(name, dirname(from))
}

/**
 * Returns the folders of the dependencies of `manifests`, and of theirs, without type packages. `withOptional` adds
 * the optional ones that are installed, which are the native modules for this machine.
 */
export function findDependencies(manifests, { withOptional = false } = {}) {
  const found = new Set()
  const add = ({ dependencies = {}, optionalDependencies = {} }, from) => {
    for (const name of Object.keys({ ...dependencies, ...(withOptional ? optionalDependencies : {}) })) {
      if (name.startsWith('@types/')) continue
      const folder = locate(name, from)
      if (folder !== undefined) found.add(folder)
      else if (!(name in optionalDependencies)) throw new Error(`${name} is not installed: run npm ci`)
    }
  }
  for (const manifest of manifests) add(manifest, root)
  for (const folder of found) add(readManifest(folder), folder)
  return [...found]
}
