export * from '@odradek/server/node-console'

/** Matches a loopback host. Kept for programs written against release 0.3. */
export const LOOPBACK: RegExp = /^(localhost|127\.\d+\.\d+\.\d+|::1)$/i
