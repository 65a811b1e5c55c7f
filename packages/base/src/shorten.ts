const HASH_LENGTH = 12

/**
 * A name from a peer for a label, a key or a log line. A longer name ends in a part of its hash, so that different
 * names stay different. The result shares no memory with a name that was shortened.
 */
export function shorten(name: string, lengthMax = 255): string {
  if (name.length <= lengthMax) return name
  // Loaded here, because node:crypto would slow the start of every command.
  const hash = process
    .getBuiltinModule('node:crypto')
    .createHash('sha256')
    .update(name)
    .digest('hex')
    .slice(0, HASH_LENGTH)
  return Buffer.from(`${name.slice(0, lengthMax - HASH_LENGTH - 1)}~${hash}`).toString()
}
