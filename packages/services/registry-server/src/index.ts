export { LEVELS, type Level } from './records.ts'
export { Registry, type RegistryOptions } from './registry.ts'
export type { Rights } from './rights.ts'
