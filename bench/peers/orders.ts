// The records of the rows: orders of about 480 bytes as JSON, with two headers.
import { hash } from 'node:crypto'

const WORDS = 'tea cake lamp chair paper cable shirt glass brush clock green small large wooden steel soft'.split(' ')

export const createId = (index: number): string =>
  hash('md5', String(index)).replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')

function createOrder(index: number) {
  let state = index * 7919 + 12_345
  const next = (bound: number): number => {
    state = (state * 48_271) % 2_147_483_647
    return state % bound
  }
  const word = () => WORDS[next(WORDS.length)]
  const item = () => ({ sku: `SKU-${next(1e6)}`, name: `${word()} ${word()}`, quantity: 1 + next(5), cents: next(2e4) })
  return {
    id: createId(index),
    customer: `customer-${next(1e6)}`,
    createdAt: 1.79e12 + next(1e9),
    status: ['NEW', 'PAID', 'SHIPPED'][next(3)],
    cents: next(1e5),
    email: `${word()}.${word()}${next(1e4)}@example.com`,
    address: { street: `${next(200)} ${word()} street`, city: `${word()}ville`, zip: `${next(1e5)}`, country: 'DE' },
    items: Array.from({ length: 1 + next(5) }, item)
  }
}

export type Order = ReturnType<typeof createOrder>

const ORDERS = Array.from({ length: 4096 }, (_, index) => createOrder(index))

export const pickOrder = (index: number): Order => ORDERS[index % ORDERS.length]

/** About 500 KB as JSON. */
export const createLargeOrder = (index: number) => ({
  ...pickOrder(index),
  items: ORDERS.slice(index % 3000).slice(0, 1020)
})

export const createHeaders = (index: number) => ({ source: 'checkout', trace: pickOrder(index * 7).id })
