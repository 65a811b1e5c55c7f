// What a tool needs to read and extend the registry's topic without running a registry.
export {
  canonicalKey,
  isSameContent,
  type Key,
  NOOP_KEY,
  type RegistryRecord,
  schemaKey,
  type Version
} from './records.ts'
export { State } from './state.ts'
export { qualify, splitSubject } from './subjects.ts'
