import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { jaasSection } from '@odradek/config'
import { withJaasFile } from '../src/tool/jaas-file.ts'
import { memoryIo } from './support/memory-io.ts'

const folder = mkdtempSync(join(tmpdir(), 'odradek-jaas-'))
after(() => rmSync(folder, { recursive: true }))
const path = join(folder, 'client jaas.conf')
const plain = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
writeFileSync(
  path,
  `/* of the broker: KafkaClient { } */
KafkaServer { ${plain} username="admin" password="}"; };
// KafkaClient { no }
KafkaClient {
  ${plain} // the module
  username="alice"
  password="a } // b";
};
`
)
const given = new Map([['security.protocol', 'SASL_SSL']])
const withOptions = (options: string) => memoryIo({ env: { KAFKA_OPTS: options }, cwd: folder })

test('a client with SASL reads its credentials from the JAAS file in KAFKA_OPTS', () => {
  for (const name of [`"${path}"`, pathToFileURL(path).href]) {
    const io = withOptions(`-Dx=y -Djava.security.auth.login.config=${name} -Xmx1g`)
    const text = withJaasFile(given, io).get('sasl.jaas.config') ?? ''
    assert.deepEqual(text.split(/\s*\n\s*/), [plain, 'username="alice"', 'password="a } // b";'])
  }
})

test('credentials in the settings take precedence over the file, and clients without SASL need none', () => {
  const io = withOptions('-Djava.security.auth.login.config=none.conf')
  for (const settings of [
    new Map([...given, ['sasl.jaas.config', 'own']]),
    new Map([['security.protocol', 'SSL']]),
    new Map()
  ])
    assert.equal(withJaasFile(settings, io), settings)
  assert.throws(() => withJaasFile(given, io), { javaClass: 'java.nio.file.NoSuchFileException' })
})

test('a JAAS file without a client section is refused by name', () => {
  writeFileSync(join(folder, 'server.conf'), 'KafkaServer { };')
  assert.throws(() => withJaasFile(given, withOptions('-Djava.security.auth.login.config=server.conf')), {
    message: /^Could not find a 'KafkaClient' entry .* is server\.conf$/
  })
  assert.equal(jaasSection('KafkaClient {', 'KafkaClient'), undefined)
})
