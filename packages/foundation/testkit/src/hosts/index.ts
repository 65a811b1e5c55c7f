export { HostProcess } from './host-process.ts'
export { configure, createNamespace, enter, missingForHosts } from './namespace.ts'
export { missingForDelay, TestHost } from './test-host.ts'
export { TestNetwork } from './test-network.ts'
