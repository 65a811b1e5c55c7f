/** The result of a `DiskFile.write` that has already succeeded. A caller that recognises it need not await it. */
export const WRITTEN: Promise<void> = Promise.resolve()
