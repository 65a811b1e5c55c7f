// A worker of Kafka Connect in this process, with its REST interface.
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { FileBacking, handleRequest, OffsetStore, Plugins, StandaloneHerder } from '@odradek/connect'
import type { Kafka } from '@odradek/queue'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import { createNodeWorld } from '@odradek/world/node'

export async function startWorker(client: Kafka, folder: string) {
  const world = createNodeWorld({ logLevel: 'OFF' })
  const plugins = new Plugins()
  for (const connector of ownConnectors(world, '4.3.1')) plugins.add(connector)
  const converter = 'org.apache.kafka.connect.storage.StringConverter'
  const worker = { 'key.converter': converter, 'value.converter': converter }
  const offsets = new OffsetStore(new FileBacking(world.disk, join(folder, 'offsets')))
  const herder = new StandaloneHerder({ world, kafka: client, worker, plugins, offsets, workerId: 'here:8083' })
  await herder.start()
  const rest = createServer(async (request, response) => {
    let body = ''
    for await (const piece of request) body += piece
    const { method = 'GET', url = '/', headers } = request
    const found = await handleRequest(herder, { method, url, contentType: headers['content-type'], body })
    response
      .writeHead(found.status, { 'content-type': 'application/json' })
      .end(found.body === undefined ? '' : JSON.stringify(found.body))
  })
  await new Promise<void>((resolve) => rest.listen(0, '127.0.0.1', resolve))
  const closeRest = () => {
    rest.close()
    rest.closeAllConnections()
  }
  return {
    url: `http://127.0.0.1:${(rest.address() as AddressInfo).port}`,
    herder,
    closeRest,
    async [Symbol.asyncDispose]() {
      await herder.stop()
      closeRest()
    }
  }
}
