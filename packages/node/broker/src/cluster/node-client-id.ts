// The client ids of requests between nodes. They appear in logs and quotas, and fault injection in tests skips these
// requests.

export const nodeClientId = (nodeId: number, purpose: string): string => `node-${nodeId}-${purpose}`

export const isNodeClientId = (clientId: string): boolean => /^node-\d+-/.test(clientId)
