export { createRegistryServer } from './server.ts'
export { readRegistryProperties, readRegistryVariables, startRegistry } from './standalone.ts'
