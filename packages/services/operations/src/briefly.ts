// A short timeout, for a call whose result is optional for a page.
export const BRIEFLY = { timeoutMs: 5000 }
