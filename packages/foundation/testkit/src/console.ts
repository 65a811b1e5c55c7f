// A console in this process, for a browser without scripts.

import type { Admin } from '@odradek/client'
import { Console } from '@odradek/console'
import type { Clients } from '@odradek/operations'
import type { Kafka } from '@odradek/queue'
import { clientsOf, createConsoleServer, listenForConsole } from '@odradek/server/console'

export const serveConsole = (shown: Console, port = 0) =>
  listenForConsole({ host: '127.0.0.1', port }, async () => createConsoleServer(shown))

/** Makes an admin client see brokers that behave like Apache Kafka's, which ignore metric names in DescribeConfigs. */
export function withoutClusterMetrics(admin: Admin): Admin {
  const describe = admin.describeConfigs.bind(admin)
  admin.describeConfigs = (resources, options) =>
    describe(resources, { ...options, names: options?.names?.map((name) => `no.${name}`) })
  return admin
}

export async function startConsole(client: Kafka, more: Partial<Clients> = {}, options: { name?: string } = {}) {
  const server = await serveConsole(new Console({ ...options, clients: { ...clientsOf(client, {}), ...more } }))
  const url = server.url
  return {
    url,
    page: async (path: string) => (await fetch(`${url}${path}`)).text(),
    api: async (path: string) => (await fetch(`${url}/api${path}`)).json() as Promise<Record<string, never>>,
    /** Submits a form, and returns the target of the redirect or the page. */
    submit: async (path: string, form: Record<string, string>) => {
      const response = await fetch(`${url}${path}`, {
        method: 'POST',
        body: new URLSearchParams(form),
        redirect: 'manual'
      })
      return response.headers.get('location') ?? `${response.status} ${await response.text()}`
    },
    [Symbol.asyncDispose]: () => server.close()
  }
}
