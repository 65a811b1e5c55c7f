// The error texts of ZooKeeper's client for invalid paths. The client checks them without the service.

export function pathProblem(path: string): string | undefined {
  if (path === '') return 'Path length must be > 0'
  if (!path.startsWith('/')) return 'Path must start with / character'
  if (path === '/') return undefined
  if (path.endsWith('/')) return 'Path must not end with / character'
  const found = /(?<=\/)\/|(?<=\/\.{0,1})\.(?=\/|$)|[^ -~\u00a0-\ud7ff\uf900-\uffef]/.exec(path)
  if (found === null) return undefined
  const [character] = found
  const isRelative = character === '.'
  const reason =
    character === '/'
      ? 'empty node name specified'
      : isRelative
        ? 'relative paths not allowed'
        : character === '\0'
          ? 'null character not allowed'
          : 'invalid character'
  return `Invalid path string "${path}" caused by ${reason} @${found.index}`
}
