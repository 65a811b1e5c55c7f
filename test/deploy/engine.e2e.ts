// A real container engine loads the image and creates a container from it. Podman runs in private network and mount
// namespaces, with temporary storage.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { VERSION } from '@odradek/base'
import { sharedBuild } from '../support/shared-build.ts'

const hasPodman = spawnSync('unshare', ['--net', '--mount', 'sh', '-c', 'command -v podman']).status === 0

const SCRIPT = `
for directory in /run /dev/shm /var/lib; do mount -t tmpfs none $directory; done
engine() { podman --root "$PWD/storage" --storage-driver vfs --cgroup-manager cgroupfs --events-backend none "$@"; }
engine load --input image.tar >&2
engine image exists odradek:${VERSION}
engine create --pull=never --publish-all --name node odradek >&2
engine container inspect node`

test('podman loads the image, and creates a container with its ports, volumes and user', {
  skip: !hasPodman && 'needs podman and root',
  timeout: 600_000
}, () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'odradek-engine-'))
  const options = { cwd: dir.path, encoding: 'utf8', stdio: 'pipe' } as const
  const builder = join(import.meta.dirname, '../../scripts/build/image.mjs')
  execFileSync(process.execPath, [builder, '--built', sharedBuild(), '--out', 'image.tar'], options)

  const output = execFileSync('unshare', ['--net', '--mount', 'sh', '-ec', SCRIPT], options)
  const [{ Config, HostConfig, Mounts }] = JSON.parse(output)
  assert.deepEqual(Object.keys(HostConfig.PortBindings).sort(), ['8081/tcp', '9092/tcp'])
  assert.deepEqual([Config.User, Config.Cmd], ['appuser', ['/etc/kafka/docker/run']])
  assert.deepEqual(Mounts.map(({ Destination }: { Destination: string }) => Destination).sort(), [
    '/etc/kafka/secrets',
    '/mnt/shared/config',
    '/var/lib/kafka/data'
  ])
})
