// Paths of znodes: absolute, without empty or relative parts.

/** Initial znodes of every tree, which cannot be deleted. */
export const SYSTEM_PATHS: ReadonlySet<string> = new Set(['/', '/zookeeper', '/zookeeper/config', '/zookeeper/quota'])
export const CONFIG_PATH = '/zookeeper/config'

// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is refused
const refusedCharacter = /[\u0000-\u001f\u007f-\u009f\ud800-\uf8ff\ufff0-\uffff]/
const refusedPart = /\/(\.{0,2})(\/|$)/

export function isValidPath(path: string): boolean {
  if (path === '/') return true
  return path.startsWith('/') && !refusedPart.test(path) && !refusedCharacter.test(path)
}

/** The path of the parent znode; '' for a path without a slash. */
export function parentZnode(path: string): string {
  const slash = path.lastIndexOf('/')
  return slash === 0 ? '/' : path.slice(0, Math.max(slash, 0))
}

export function baseName(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}
