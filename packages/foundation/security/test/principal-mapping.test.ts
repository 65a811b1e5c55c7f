import assert from 'node:assert/strict'
import { test } from 'node:test'
import { principalMapper } from '@odradek/security'

test('the first rule that matches the whole name gives the principal', () => {
  const map = principalMapper(
    'RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/, RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L, RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U'
  )
  assert.equal(map('CN=kafka,OU=ServiceUsers,O=Org,L=City,ST=State,C=DE'), 'kafka')
  assert.equal(map('CN=Duke,OU=Java,O=Org,L=City,ST=State,C=DE'), 'duke@java')
  assert.equal(map('O=Org,CN=duke.x'), 'DUKE.X')
  assert.equal(map('O=Org'), undefined)
  assert.equal(principalMapper('DEFAULT')('CN=a,O=b'), 'CN=a,O=b')
  assert.equal(principalMapper('RULE:^CN=(.*)$/$1@$4/')('CN=a'), 'a@$4')
})

test('an invalid rule is refused, with its text', () => {
  for (const text of ['RULE:^CN=(.*)$/$1', 'default', 'RULE:(/x/', 'RULE:\\G/x/', 'RULE:(?x)a b/x/'])
    assert.throws(() => principalMapper(text), { code: 'PRINCIPAL_RULES_INVALID' }, text)
})

test("patterns have Java's meaning", () => {
  const map = (pattern: string, name: string) => principalMapper(`RULE:${pattern}/$1/`)(name)
  assert.equal(map(String.raw`\ACN\=([\w-.]+)\,.*\z`, 'CN=a-b.c,O=x'), 'a-b.c')
  assert.equal(map(String.raw`(?i)cn=([\p{Digit}x]+)`, 'CN=1X'), '1X')
  assert.equal(map(String.raw`CN=(\p{L}+)`, 'CN=Jürgen'), 'Jürgen')
  assert.equal(map(String.raw`CN=(\p{Alpha}+)`, 'CN=Jürgen'), undefined)
})

test('replacements give the principals that Apache Kafka 4.3.1 gives', () => {
  const map = (rule: string) => principalMapper(`RULE:${rule}/`)('CN=Kafka,O=x')
  assert.equal(map(`^CN=(?<u>[^,]+).*$/\${u}`), 'Kafka')
  assert.equal(map('^CN=([^,]+).*$/$13'), 'Kafka3')
  assert.equal(map(`^${'(.)'.repeat(10)}.*$/$10`), 'O')
  assert.equal(map('^CN=(.*?)/$1@x'), '@xKafka,O=x')
  assert.equal(map('.*/all'), 'allall')
  for (const replacement of ['$$1', `\${no}`])
    assert.throws(() => principalMapper(`RULE:^CN=([^,]+).*$/${replacement}/`), { code: 'PRINCIPAL_RULES_INVALID' })
})
