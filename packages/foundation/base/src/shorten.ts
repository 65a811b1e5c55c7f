const HASH_LENGTH = 12

/**
 * Shortens a peer-supplied name for a label, a key or a log line. A long name is truncated and suffixed with part of
 * its hash, so that distinct names stay distinct. A shortened result shares no memory with the original.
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
