// The process of a node's schema registry (see served-by-child.ts). It keeps its state in memory, so it stays until the
// node ends.
import { serveParent } from '../services/serve-parent.ts'
import type { FromChild } from '../services/served-by-child.ts'
import { createRegistryServer, type RegistryServerOptions } from './server.ts'

// The load of a large topic would leave the young generation at its largest size.
process.getBuiltinModule('node:v8').setFlagsFromString('--semi-space-growth-factor=1')
serveParent((options: RegistryServerOptions) =>
  createRegistryServer(options, (event) => process.send?.({ event } satisfies FromChild, () => {}))
)
