// Sends and follows the messages through the HTTP service, and draws them and the groups.
// Texts of users only become text nodes.
const LETTERS = { search: 'S', notifications: 'N', analytics: 'A', archive: 'R' }
const CHANNELS = ['general', 'releases', 'help']
const COLORS = ['#4558c9', '#0f8178', '#c2531c', '#8a45b8', '#b83269', '#5d7a16']
const MINUTE_MS = 60_000
const MINUTES_SHOWN = 7
const RECORDS_SHOWN = 20
const RECORDS_KEPT = 100
const GROUP_INTERVAL_MS = 500

const $ = (selector) => document.querySelector(selector)
const sum = (numbers) => numbers.reduce((total, number) => total + number, 0)
const groups = {}
const coloredNames = [...CHANNELS]
const topic = await (await fetch('/topic')).json()
const logs = topic.partitions.map(() => [])
let channel = CHANNELS[0]
let lastSearch = 0

function element(tag, properties, ...children) {
  const node = Object.assign(document.createElement(tag), properties)
  node.append(...children)
  return node
}

function colored(name, node) {
  if (!coloredNames.includes(name)) coloredNames.push(name)
  node.style.setProperty('--color', COLORS[coloredNames.indexOf(name) % COLORS.length])
  return node
}

function messageItem({ user, channel, text }, note = `#${channel}`) {
  return element('li', {}, element('b', {}, user), ' ', element('small', {}, note), element('p', {}, text))
}

/** Returns undefined after it has shown the error. */
async function request(path, options) {
  const response = await fetch(path, options).catch(() => undefined)
  $('#problem').textContent = response?.ok ? '' : ((await response?.text()) ?? 'The example does not respond.')
  return response?.ok ? response : undefined
}

function drawChat() {
  const records = logs.flat().filter((record) => record.channel !== undefined)
  for (const name of new Set([...CHANNELS, ...records.map((record) => record.channel)])) {
    const button =
      [...$('#channels').children].find(({ value }) => value === name) ??
      $('#channels').appendChild(colored(name, element('button', { value: name }, `#${name}`)))
    button.ariaPressed = name === channel
  }
  const list = $('#chat ul')
  list.replaceChildren(
    ...records
      .filter((record) => record.channel === channel)
      .map((record) => messageItem(record, `offset ${record.offset}`))
  )
  list.scrollTop = list.scrollHeight
}

function drawOffsets() {
  const rows = logs.map((log, partition) => {
    const boxes = log
      .slice(-RECORDS_SHOWN)
      .map(({ offset, channel, text = 'not a message' }) => [
        offset,
        colored(channel, element('span', { className: 'record', title: text }, offset))
      ])
    const marks = Object.entries(LETTERS).map(([id, letter]) => [
      groups[id]?.offsets[partition] ?? 0,
      element('i', { title: id }, letter)
    ])
    const nodes = [...marks, ...boxes].sort(([a], [b]) => a - b).map(([, node]) => node)
    return element('div', { className: 'partition' }, element('small', {}, `partition ${partition}`), ...nodes)
  })
  $('#partitions').replaceChildren(...rows)
  const written = sum(logs.map((log) => (log.at(-1)?.offset ?? -1) + 1))
  for (const { id, state, offsets } of Object.values(groups)) {
    const lag = written - sum(offsets)
    $(`#${id} output`).textContent = `${state}, ${lag > 0 ? `${lag} behind` : 'up to date'}`
  }
}

const drawResults = {
  async search(count = 0) {
    $('#query').placeholder = `Search ${count} ${count === 1 ? 'message' : 'messages'}`
    const search = ++lastSearch
    const { value } = $('#query')
    const found =
      count === 0 || value === '' ? [] : await (await request(`/search?q=${encodeURIComponent(value)}`))?.json()
    if (search === lastSearch) $('#search ul').replaceChildren(...(found ?? []).map((message) => messageItem(message)))
  },
  notifications(mentions = []) {
    $('#notifications ul').replaceChildren(
      ...mentions.filter(({ to }) => to.includes($('#user').value)).map((message) => messageItem(message))
    )
  },
  analytics(activity = []) {
    const last = Math.max(...activity.map(({ minute }) => minute))
    const minutes =
      activity.length === 0 ? [] : Array.from({ length: MINUTES_SHOWN }, (_, i) => last - i * MINUTE_MS).reverse()
    const cells = activity.flatMap(({ channel, minute, counts }) =>
      counts.map(([user, count]) => ({ channel, user, minute, count }))
    )
    const totalsOf = (times) => {
      const byName = Map.groupBy(
        cells.filter(({ minute }) => times.includes(minute)),
        (cell) => cell[$('#by').value]
      )
      return [...byName].map(([name, found]) => [name, sum(found.map(({ count }) => count))]).sort()
    }
    const highest = Math.max(...minutes.map((minute) => sum(totalsOf([minute]).map(([, count]) => count))))
    const bar = ([name, count]) => {
      const node = colored(name, element('div', { title: `${name}: ${count}` }))
      node.style.height = `${(80 * count) / highest}%`
      return node
    }
    const label = (minute) => element('small', {}, new Date(minute).toTimeString().slice(0, 5))
    $('#chart').replaceChildren(
      ...minutes.map((minute) => element('div', { className: 'minute' }, label(minute), ...totalsOf([minute]).map(bar)))
    )
    $('#legend').replaceChildren(
      ...totalsOf(minutes).map(([name, count]) => colored(name, element('li', {}, `${name} ${count}`)))
    )
  },
  archive(keys = []) {
    const link = (key) =>
      element(
        'a',
        { href: `/archive?key=${encodeURIComponent(key)}`, target: '_blank', title: key },
        key.split('/').at(-1)
      )
    $('#archive ul').replaceChildren(...keys.map((key) => element('li', {}, link(key))))
  }
}

/** Any program can write to the topic, so a record may be no message. */
function parseMessage(value) {
  try {
    const { channel, user, text } = JSON.parse(value)
    return [channel, user, text].every((field) => typeof field === 'string') ? { channel, user, text } : {}
  } catch {
    return {}
  }
}

async function watchGroup(id) {
  const card = $(`#${id}`)
  card.append($('#controls').content.cloneNode(true))
  const buttons = card.querySelectorAll('button')
  for (const button of buttons) button.onclick = () => request(`/groups/${id}/${button.value}`, { method: 'POST' })

  for (let shown; ; await new Promise((resolve) => setTimeout(resolve, GROUP_INTERVAL_MS))) {
    const response = await fetch(`/groups/${id}`).catch(() => undefined)
    const text = response?.ok ? await response.text() : shown
    if (text === shown) continue
    shown = text

    groups[id] = JSON.parse(text)
    const { state, problem = '', results } = groups[id]
    card.dataset.state = state
    card.querySelector('.problem').textContent = problem
    for (const button of buttons)
      button.disabled = state !== (['start', 'rewind'].includes(button.value) ? 'stopped' : 'running')
    drawResults[id](results)
    drawOffsets()
  }
}

// After a broken connection the browser goes on at the last event by itself.
const events = new EventSource(`${topic.url}/events?from=earliest`)
events.onerror = () => $('#problem').replaceChildren('The example does not respond.')
events.onopen = () => $('#problem').replaceChildren()
events.onmessage = ({ data }) => {
  const { partition, offset, value } = JSON.parse(data)
  if (logs[partition].push({ ...parseMessage(value), offset }) > RECORDS_KEPT) logs[partition].shift()
  drawChat()
  drawOffsets()
}
events.addEventListener('gap', () => location.reload())
for (const id of Object.keys(LETTERS)) watchGroup(id)
for (const [input, id] of Object.entries({ query: 'search', user: 'notifications', by: 'analytics' }))
  $(`#${input}`).oninput = () => drawResults[id](groups[id]?.results)
$('#channels').onclick = ({ target }) => {
  channel = target.value ?? channel
  drawChat()
}
$('form').onsubmit = async (event) => {
  event.preventDefault()
  const text = $('#text').value
  $('#text').value = ''
  if (text.trim() === '') return
  const body = JSON.stringify({ key: channel, valueJson: { channel, user: $('#user').value, text } })
  const headers = { 'content-type': 'application/json' }
  if (!(await request(`${topic.url}/records`, { method: 'POST', headers, body }))) $('#text').value ||= text
}
drawChat()
