import type { Disk, DiskFile } from '@odradek/world'

/** The result lists the matching files that were opened after this call and are not closed yet. */
export function watchOpenFiles(disk: Disk, pattern: RegExp): () => string[] {
  const paths = new Map<DiskFile, string>()
  const open = disk.open.bind(disk)
  disk.open = async (path, ...rest) => {
    const file = await open(path, ...rest)
    const close = file.close.bind(file)
    if (pattern.test(path)) paths.set(file, path)
    file.close = () => {
      paths.delete(file)
      return close()
    }
    return file
  }
  return () => [...paths.values()]
}
