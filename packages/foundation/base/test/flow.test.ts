import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { atMost, createPrng, FairShare, type Linked, LinkedList, Lru, Semaphore, SerialQueue } from '../src/index.ts'

/** Adds tasks and ends random ones, half of them with a failure. `mayRun` picks from the unfinished ones. */
async function compareTasks(
  run: (task: () => Promise<void>, id: number) => Promise<void>,
  mayRun: (unfinished: number[]) => number[]
): Promise<void> {
  const random = createPrng(1)
  const running = new Map<number, PromiseWithResolvers<void>>()
  const unfinished = new Set<number>()
  for (let id = 0; id < 500 || running.size > 0; id++) {
    if (id < 500 && (running.size === 0 || random.chance(0.55))) {
      const end = Promise.withResolvers<void>()
      unfinished.add(id)
      run(() => {
        running.set(id, end)
        return end.promise
      }, id).catch(() => {})
    } else {
      const [ended, end] = random.pick([...running])
      running.delete(ended)
      unfinished.delete(ended)
      if (random.chance(0.5)) end.resolve()
      else end.reject(new Error('failed'))
    }
    await turn()
    assert.deepEqual(new Set(running.keys()), new Set(mayRun([...unfinished])))
  }
}

test('a semaphore runs the oldest unfinished tasks, up to its limit', async () => {
  const semaphore = new Semaphore(() => 3)
  await compareTasks(
    (task) => semaphore.run(task),
    (unfinished) => unfinished.slice(0, 3)
  )
})

test('a serial queue runs the oldest unfinished task of each key', async () => {
  const queue = new SerialQueue()
  await compareTasks(
    (task, id) => queue.run(task, `${id % 3}`),
    (unfinished) => [...Map.groupBy(unfinished, (id) => id % 3).values()].map(([oldest]) => oldest)
  )
})

test('a task that a task requests runs after it, and before the queue is idle', async () => {
  const queue = new SerialQueue()
  const ended: string[] = []
  void queue.run(async () => {
    void queue.run(() => turn().then(() => ended.push('inner')))
    await turn()
    ended.push('outer')
  })
  await queue.whenIdle()
  assert.deepEqual(ended, ['outer', 'inner'])
})

test('atMost starts no item after a failure', async () => {
  const started: number[] = []
  const slow = Promise.withResolvers<void>()
  const work = (item: number): Promise<void> => {
    started.push(item)
    return item === 1 ? Promise.reject(new Error('failed')) : slow.promise
  }
  await assert.rejects(atMost(2, [1, 2, 3, 4], work), /failed/)
  slow.resolve()
  await turn()
  assert.deepEqual(started, [1, 2])
})

test('an LRU holds the entries that were used last and fit', () => {
  const random = createPrng(1)
  const lru = new Lru<string, number>(10)
  let model: { key: string; weight: number }[] = []
  for (let step = 0; step < 2000; step++) {
    const key = random.pick([...'abcdefg'])
    const known = model.find((entry) => entry.key === key)
    model = model.filter((entry) => entry !== known)
    if (random.chance(0.1)) lru.delete(key)
    else if (random.chance(0.5)) {
      assert.equal(lru.get(key), known?.weight)
      if (known !== undefined) model.push(known)
    } else {
      const weight = random.pick([1, 1, 2, 2, 3, 5, 11])
      lru.set(key, weight, weight)
      model.push({ key, weight })
      while (model.reduce((sum, entry) => sum + entry.weight, 0) > 10) model.shift()
    }
    assert.equal(lru.size, model.length)
  }
})

test('an owner that uses a whole fair share leaves the others a quarter together', () => {
  const share = new FairShare(() => 100)
  assert.deepEqual([share.hasRoom('a', 100), share.hasRoom('a', 101)], [true, false])
  share.add('a', 100)
  share.add('b', 20)
  assert.deepEqual([share.hasRoom('a', 1), share.hasRoom('c', 5), share.hasRoom('c', 6)], [false, true, false])
  share.add('a', -100)
  assert.deepEqual([share.hasRoom('c', 80), share.hasRoom('c', 81)], [true, false])
})

test('a new task does not overtake waiting ones when the limit of a semaphore has grown', async () => {
  let limit = 1
  const semaphore = new Semaphore(() => limit)
  const started: number[] = []
  await Promise.all(
    [1, 1, 2].map((next, id) => {
      limit = next
      return semaphore.run(async () => started.push(id))
    })
  )
  assert.deepEqual(started, [0, 1, 2])
})

test('a cleared LRU is empty and has all its room', () => {
  const lru = new Lru<string, number>(1)
  lru.set('a', 1)
  lru.clear()
  lru.set('b', 2)
  assert.deepEqual([lru.get('a'), lru.get('b')], [undefined, 2])
})

test('a linked list has the order of an array, whichever item is inserted or deleted', () => {
  interface Item extends Linked<Item> {
    readonly id: number
  }
  const random = createPrng(1)
  const items = Array.from({ length: 5 }, (_, id): Item => ({ id, previous: undefined, next: undefined }))
  const list = new LinkedList<Item>()
  const model: Item[] = []
  for (let step = 0; step < 1000; step++) {
    const item = random.pick(items)
    const at = model.indexOf(item)
    assert.equal(list.delete(item), at >= 0)
    if (at >= 0) model.splice(at, 1)
    else {
      const position = random.below(model.length + 1)
      list.add(item, model[position])
      model.splice(position, 0, item)
    }
    assert.deepEqual([list.toArray().map(({ id }) => id), list.last?.id], [model.map(({ id }) => id), model.at(-1)?.id])
  }
})
