// Finds the packages of this repository, which are in packages/PART/NAME.
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'

const packages = join(import.meta.dirname, '../packages')

/** The folder of each package from the root of the repository, by the package's name without its scope. */
export const packageFolders = Object.fromEntries(
  readdirSync(packages, { withFileTypes: true })
    .filter((part) => part.isDirectory())
    .flatMap(({ name: part }) => readdirSync(join(packages, part)).map((name) => [name, `packages/${part}/${name}`]))
    .filter(([, folder]) => existsSync(join(packages, '..', folder, 'package.json')))
)
