// Znode helpers that tolerate a missing or already existing znode.
import { parseJsonFields } from '@odradek/base'
import { ZkError, type ZooKeeperClient, ZooKeeperError } from './client.ts'

/** The maximum number of concurrent requests, which bounds the memory for responses from a large cluster. */
const WINDOW = 200

/** Undefined when the service responds with `errorCode`. */
export async function unless<T>(errorCode: number, response: Promise<T>): Promise<T | undefined> {
  try {
    return await response
  } catch (error) {
    if (error instanceof ZooKeeperError && error.errorCode === errorCode) return undefined
    throw error
  }
}

export async function listChildren(client: ZooKeeperClient, path: string): Promise<string[]> {
  return (await unless(ZkError.noNode, client.getChildren(path)))?.children ?? []
}

/** Undefined for a missing znode. */
export async function readText(client: ZooKeeperClient, path: string): Promise<string | undefined> {
  const znode = await unless(ZkError.noNode, client.getData(path))
  return znode === undefined ? undefined : (znode.data?.toString() ?? '')
}

/** Parses a JSON object. Any client can write a znode, so invalid content yields an empty object. */
export function parseJsonObject(text: string | undefined): Readonly<Record<string, unknown>> {
  return parseJsonFields(text ?? '')
}

/** Creates the znode and its parents where they are missing. */
export async function makePath(client: ZooKeeperClient, path: string): Promise<void> {
  if (path === '' || (await client.exists(path)) !== undefined) return
  await makePath(client, path.slice(0, path.lastIndexOf('/')))
  await unless(ZkError.nodeExists, client.create(path, null))
}

export async function mapInBatches<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = []
  for (let at = 0; at < items.length; at += WINDOW)
    results.push(...(await Promise.all(items.slice(at, at + WINDOW).map(work))))
  return results
}
