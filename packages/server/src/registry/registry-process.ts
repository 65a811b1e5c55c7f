// The process of a node's schema registry (see served-by-child.ts). It keeps its state in memory, so it stays until the node ends.
import { serveParent } from '../services/serve-parent.ts'
import { createRegistryServer } from './server.ts'

// The load of a large topic would leave the young generation at its largest size.
process.getBuiltinModule('node:v8').setFlagsFromString('--semi-space-growth-factor=1')
serveParent(createRegistryServer)
