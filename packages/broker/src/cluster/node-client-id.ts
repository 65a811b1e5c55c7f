// The client ids of requests between nodes. They appear in logs and quotas, and the faults of tests leave these
// requests alone.

export const nodeClientId = (nodeId: number, purpose: string): string => `node-${nodeId}-${purpose}`

export const isNodeClientId = (clientId: string): boolean => /^node-\d+-/.test(clientId)
