// Files that declare a changelog whose retention a Streams application has turned off.
import assert from 'node:assert/strict'
import { topic } from './resources.ts'
import { scenario } from './scene.ts'

const NAME = 'shop-hourly-changelog'
const declared = (policy: string, retentionMs: number | string) =>
  topic(NAME, `config: { cleanup.policy: "${policy}", retention.ms: ${retentionMs} }`)

for (const [title, sentinel] of Object.entries<Record<string, string>>({
  unlimited: { 'cleanup.policy': 'compact,delete', 'retention.ms': '31536000000001', 'retention.bytes': '-1' },
  compacted: { 'cleanup.policy': 'compact', 'retention.ms': '90004321' }
})) {
  scenario(
    `a changelog keeps its sentinel, unless a file keeps every window: ${title}`,
    async ({ apply, configure, configsOf }) => {
      await apply(declared('compact,delete', 90_000_000))
      await configure(NAME, sentinel)

      // The exports of an aggregation and a join before the application started, and of another cluster's sentinel.
      const files = [
        declared('compact,delete', 90_000_000),
        declared('delete', 90_000_000),
        declared('compact,delete', '31536000000001'),
        topic(NAME, 'config: { retention.ms: 172800000 }')
      ]
      for (const file of files) {
        for (const flags of ['--complete', '--complete --check']) await apply(file, flags)
        assert.deepEqual(await configsOf(NAME), sentinel)
      }

      await apply(declared('compact,delete', -1))
      assert.equal((await configsOf(NAME))['retention.ms'], '-1')
    }
  )

  scenario(`--allow-loss replaces a sentinel with the declared retention: ${title}`, async (scene) => {
    const { apply, configure, configsOf } = scene
    await apply(declared('compact,delete', 90_000_000), '--last-applied shop')

    for (const [retentionMs, flags] of [
      [90_000_000, '--complete'],
      [100_000_000, '--last-applied shop']
    ] as const) {
      const file = declared('compact,delete', retentionMs)
      await configure(NAME, sentinel)
      assert.match(await apply(file, `${flags} --dry-run`), /open windows: use --allow-loss/)

      await apply(file, `${flags} --allow-loss`)
      assert.equal((await configsOf(NAME))['retention.ms'], String(retentionMs))
    }
  })
}
