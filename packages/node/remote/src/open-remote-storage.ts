import { type BrokerConfig, remoteStoreSettings } from '@odradek/config'
import type { World } from '@odradek/world'
import type { RemoteStorage } from './remote-storage.ts'

/** Creates the configured store. It performs no I/O yet, so that a broker can start while its store is unavailable. */
export async function openRemoteStorage(config: BrokerConfig, world: World): Promise<RemoteStorage> {
  const settings = remoteStoreSettings(config)
  const store =
    settings.store.type === 's3'
      ? new (await import('./stores/s3-store.ts')).S3Store(world, settings.store)
      : new (await import('./stores/folder-store.ts')).FolderStore(world.machineDisk ?? world.disk, settings.store)
  return settings.layout === 'files'
    ? new (await import('./layouts/files-layout.ts')).FilesLayout(store)
    : new (await import('./layouts/chunked-layout.ts')).ChunkedLayout(world, store, settings)
}
