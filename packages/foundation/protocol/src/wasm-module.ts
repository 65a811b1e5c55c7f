const PAGE_BYTES = 64 * 1024

/** The part of WebAssembly that this file uses. TypeScript has these types only for browsers. */
interface Runtime {
  readonly Memory: new (options: { initial: number }) => { readonly buffer: ArrayBuffer }
  readonly Module: new (bytes: Buffer) => object
  readonly Instance: new (module: object, imports: object) => { readonly exports: object }
}

/**
 * The functions of a generated module, with a memory of its own. Null when the runtime has no WebAssembly, or no SIMD.
 */
export function openModule<T extends { readonly memory: Buffer }>(text: string, memoryBytes: number): T | null {
  try {
    const { Memory, Module, Instance } = (globalThis as unknown as { WebAssembly: Runtime }).WebAssembly
    const memory = new Memory({ initial: Math.ceil(memoryBytes / PAGE_BYTES) })
    const { exports } = new Instance(new Module(Buffer.from(text, 'base64')), { env: { memory } })
    return { ...exports, memory: Buffer.from(memory.buffer) } as T
  } catch {
    return null
  }
}
