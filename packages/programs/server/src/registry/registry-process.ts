// The child process that serves a node's schema registry (see served-by-child.ts). It keeps its state in memory, so it
// does not exit when idle.
import { serveParent } from '../services/serve-parent.ts'
import type { FromChild } from '../services/served-by-child.ts'
import { createRegistryServer, type RegistryServerOptions } from './server.ts'

// Loading a large topic would otherwise leave V8's young generation at its maximum size.
process.getBuiltinModule('node:v8').setFlagsFromString('--semi-space-growth-factor=1')
serveParent((options: RegistryServerOptions, _onIdle, currentKeys) =>
  createRegistryServer(options, (event) => process.send?.({ event } satisfies FromChild, () => {}), currentKeys)
)
