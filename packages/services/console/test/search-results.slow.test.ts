// A search gives the same, right result wherever it can be typed, or is refused with the reason.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { startConsole } from '@odradek/testkit/console'
import { type EmbeddedKafka, Kafka, startKafka } from 'odradek'

const RECORDS = [
  { key: 'o-17', value: '{"n":"row-a","total":3,"Nom du client":"Zoë Müller","Montant":"2331,02","kg":"5 kg"}' },
  { key: 'o-170', value: '{"n":"row-b","total":7,"salt and pepper":1,"Montant":"12,5"}' },
  { key: 's-1', value: '{"n":"row-c","total":12.50,"Montant":"1.200,00"}', headers: { order: 'o-17' } }
]

let kafka: EmbeddedKafka
let client: Kafka
let shown: Awaited<ReturnType<typeof startConsole>>
before(async () => {
  kafka = await startKafka({ topics: ['sales', 'notes', 'paid'].map((name) => ({ name, partitions: 1 })) })
  client = new Kafka({ brokers: kafka.bootstrapServers })
  shown = await startConsole(client)
  await client.producer().sendBatch('sales', RECORDS)
})
after(async () => {
  await shown[Symbol.asyncDispose]()
  await client.close()
  await kafka.close()
})

const LIST = '/topics/sales/records?'
const TRAIL = '/search?topics=sales&'
const EXPORTS = ['jsonl', 'csv'].map((format) => `/api/topics/sales/export?format=${format}&`)
const EVERYWHERE = [LIST, `/api${LIST}`, `${TRAIL}partial=true&`, `/api${TRAIL}partial=true&`, ...EXPORTS]

const read = (path: string, search: string) => shown.page(path + new URLSearchParams({ search }))
const findRows = async (path: string, search: string) =>
  [...new Set((await read(path, search)).match(/(?<=row-)[abc]\b/g))].sort().join('')

test('numbers, names with spaces and pasted ids are found on every page and in every export', async () => {
  for (const [search, expected] of Object.entries({
    'value.total > 1,000': '',
    'value.total < 1,000': 'abc',
    'value.total > 3,5': 'bc',
    'value.total = 12,5': 'c',
    'value.total < tea': '',
    'value.Montant > 1000': 'ac',
    'value["Nom du client"] = Zoë Müller': 'a',
    'value["salt and pepper"] = 1 or value.total = 3': 'ab',
    ' o-170 ': 'b',
    '"o-170 "': ''
  })) {
    for (const path of EVERYWHERE) assert.equal(await findRows(path, search), expected, `${path} ${search}`)
  }
  assert.match(await shown.page('/topics/sales/keys?key=o-17+'), /row-a/)
})

test('a comparison that would silently use text is refused everywhere', async () => {
  for (const search of [
    'value.total > 10 €',
    'value.total <= $10',
    'value.total > 1,2,3',
    'value.total >',
    'offset = x'
  ])
    for (const path of EVERYWHERE) {
      const response = await fetch(shown.url + path + new URLSearchParams({ search }))
      assert.equal(response.status, 400, `${path} ${search}: ${await response.text()}`)
    }
})

test('a search without a match points out its likely mistake', async () => {
  for (const search of ['value.Nom du client = Zoë', 'value."Nom du client" = Zoë', 'Nom du client = Zoë'])
    for (const path of [LIST, TRAIL])
      assert.match(await read(path, search), /it is: value\[&quot;Nom du client&quot;\]/)
  assert.match(await read(LIST, 'Qté = 2'), /it is: value.Qté = 2/)
  assert.match(await read(LIST, 'value.Qtè = 2'), /has a value in value.Qtè/)
  assert.match(await read(LIST, 'value.kg > 2'), /such as 5 kg, and they are not numbers/)
})

test('following an id skips longer ids, and shows the header that matched', async () => {
  for (const path of [TRAIL, `/api${TRAIL}`]) assert.equal(await findRows(path, 'o-17'), 'ac')
  assert.match(await read(TRAIL, 'o-17'), /order: o-17/)
})

test('CSV changes the inside of a value only where a spreadsheet could run it, and reports the change', async () => {
  const harmless = ['{"note":"a;-5","list":"x; @bob"}', 'buy\n- tea\n- cake']
  const records = [...harmless, 'a;=1+1', 'a\n@SUM(1)', "a\t-cmd|'x'!A0"].map((value) => ({ value }))
  await client.producer().sendBatch('notes', [...records, { key: 'a;-1&', value: '&SUM(1)' }])
  const csv = await shown.page('/api/topics/notes/export?format=csv')

  for (const value of harmless) assert.ok(csv.includes(`,"${value.replaceAll('"', '""')}","",""\r\n`), value)
  for (const guarded of [";'=1", "\n'@SUM", "\t'-cmd", ";'-1&"]) assert.ok(csv.includes(guarded), guarded)
  assert.equal(csv.match(/apostrophe was inserted/g)?.length, 4)
})

test('an export has aborted records only on request, and a table marks them', async () => {
  await using producer = client.producer({ transactionalId: 'paid' })
  await producer.initTransactions()
  for (const value of ['kept', 'dropped', 'kept']) {
    producer.beginTransaction()
    await producer.send('paid', { value })
    await (value === 'kept' ? producer.commitTransaction() : producer.abortTransaction())
  }
  for (const format of ['jsonl', 'csv']) {
    const file = await shown.page(`/api/topics/paid/export?format=${format}`)
    assert.deepEqual(file.match(/kept|dropped/g), ['kept', 'kept'])
  }

  const links = (await shown.page('/topics/paid/records')).match(/export\?format=csv[^"]*/g)
  assert.deepEqual(
    links?.map((link) => link.includes('committed=false')),
    [false, true]
  )
  const csv = await shown.page('/api/topics/paid/export?format=csv&committed=false')
  assert.match(csv, /"kept","",""\r\n.*"dropped","","Aborted."\r\n.*"kept"/)
})
