export { HostProcess } from './host-process.ts'
export { missingForHosts } from './namespace.ts'
export { missingForDelay, TestHost } from './test-host.ts'
export { TestNetwork } from './test-network.ts'
