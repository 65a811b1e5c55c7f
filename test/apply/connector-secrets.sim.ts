// Plans and exports hide the settings that a plugin defines as passwords, whatever their names are.
import assert from 'node:assert/strict'
import { assertFields } from '@odradek/testkit/assert-fields'
import { Services } from './model/services.ts'
import { odradek } from './operator.ts'
import { connector } from './resources.ts'
import { scenario } from './scene.ts'

const declare = (config: object) => connector('feed', { class: 'idle', config })

scenario('a setting of the type PASSWORD is hidden, omitted and kept', async ({ cluster, apply, refuse }) => {
  const services = await Services.start(cluster.sim)
  const { flags } = services
  const transform = { transforms: 'a', 'transforms.a.type': 'Seal' }
  const secrets = (suffix: string) => ({
    webhook: `https://hooks/hush-${suffix}`,
    'transforms.a.pin': `hush-${suffix}`
  })

  const created = await apply(declare({ ...transform, ...secrets('old'), rate: 1 }), flags)
  const changed = await apply(declare({ ...transform, ...secrets('new'), rate: 2 }), flags)
  assert.match(changed, /webhook: \(hidden\) -> \(hidden\).*rate: 1 -> 2/s)

  const exported = await odradek(cluster, `export connectors ${flags}`)
  assert.match(exported.out, /Left out: webhook of the connector feed, which is a secret/)
  await apply(exported.out, `${flags} --check`)
  await refuse(exported.out, /the secret webhook is removed/, `${flags} --complete`)

  await apply(declare({ ...transform, rate: 3 }), flags)
  assertFields(await services.read(), {
    'connector feed webhook': 'https://hooks/hush-new',
    'connector feed rate': '3'
  })

  const invalid = await odradek(cluster, `apply - ${flags}`, declare({ webhook: 'hush-invalid' }))
  assert.match(invalid.text, /\(hidden\) is not a URL/)
  assert.doesNotMatch(created + changed + exported.text + exported.out + invalid.text, /hush/)
})

scenario('an export keeps a PostgreSQL URL without a password', async ({ cluster, apply }) => {
  const { flags } = await Services.start(cluster.sim)
  const exportWith = async (webhook: string) => {
    await apply(declare({ webhook }), flags)
    return (await odradek(cluster, `export connectors ${flags}`)).out
  }

  assert.match(await exportWith('jdbc:postgresql://db/shop'), /webhook: "?jdbc:postgresql:\/\/db\/shop/)
  assert.doesNotMatch(await exportWith('jdbc:postgresql://db/shop?password=hush'), /hush/)
})
