// Serves the consoles of several clusters at one address, each under a separate path prefix.
import type { ConsoleHandler } from './server.ts'

/**
 * `consoles` is keyed by path prefix. Without a prefix, page requests are redirected to the first cluster and API
 * requests fail.
 */
export function severalClusters(consoles: ReadonlyMap<string, ConsoleHandler>, basePath: string): ConsoleHandler {
  const needsCluster = (url: string) => url.startsWith(`${basePath}/clusters/`) || url.startsWith(`${basePath}/api`)
  return {
    async answer(request) {
      // A proxy may have removed the base path.
      const url = needsCluster(request.url) ? request.url : basePath + request.url
      for (const [path, console] of consoles) {
        if (url.startsWith(path) && /^([/?]|$)/.test(url.slice(path.length))) {
          return await console.answer({ ...request, url })
        }
      }
      if (needsCluster(url)) {
        const message = `The path must start with one of these cluster prefixes: ${[...consoles.keys()].join(', ')}`
        const headers = { 'content-type': 'application/json' }
        return { status: 404, headers, body: JSON.stringify({ code: 'NOT_FOUND', message }) }
      }
      return { status: 303, headers: { location: `${consoles.keys().next().value}/` }, body: '' }
    }
  }
}
