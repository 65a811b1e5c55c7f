// bare-http.ts PACKAGE BROKERS PORT: the least that a service can do to store a POST with Odradek's producer.
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { join } from 'node:path'

const [folder, brokers, port] = process.argv.slice(2)
const { Kafka }: typeof import('odradek') = createRequire(join(folder, 'package.json'))('odradek')
const producer = new Kafka({ brokers }).producer()

createServer((request, response) => {
  let body = ''
  request.setEncoding('utf8').on('data', (chunk) => {
    body += chunk
  })
  request.on('end', async () => {
    const { key, valueJson } = JSON.parse(body)
    const sent = await producer.send('orders', { key, value: JSON.stringify(valueJson) })
    response.setHeader('content-type', 'application/json').end(JSON.stringify(sent))
  })
}).listen(Number(port), '127.0.0.1')
