// One topic, or the whole cluster after its loss, is restored with all options and compared with the model.
import assert from 'node:assert/strict'
import { describeFinding, type RestoreOptions, restore } from '@odradek/backup'
import { hasReason } from '@odradek/base'
import { assertSameContents, type Backup, GROUP, type Moment } from '../model.ts'
import { Nodes } from '../nodes.ts'
import type { Drawn, Scenario, Step } from '../scenario.ts'
import { changeRights } from './settings.ts'
import { removeTopic } from './topics.ts'

type Result = Awaited<ReturnType<typeof restore>>

/** A restore, and the moment whose state the operator expects from it. */
interface Wish {
  readonly options: RestoreOptions
  readonly moment: Moment
  readonly location: string
}

const CHOICE = 'RECORDS_ERASED'
const STRAY = 'stray'

function drawWish(scenario: Scenario): Wish {
  const { random, backups, location } = scenario
  const last = backups[backups.length - 1]
  const between = scenario.moments.filter(({ timeMs }) => backups[0].timeMs < timeMs && timeMs < last.timeMs)
  const asOf = between.length > 0 && random.chance(0.4) ? random.pick(between) : undefined
  const numbered = asOf === undefined && random.chance(0.3) ? random.pick(backups) : undefined

  const options: Drawn<Omit<RestoreOptions, 'topics' | 'newName' | 'skippedTopics' | 'includesSettings'>> = {
    asOfMs: asOf?.timeMs,
    includesDeleted: false, // `restoresMoment` asks for it, where records are deleted.
    undeletedTopics: undefined,
    allowsFewerReplicas: undefined,
    backup: numbered?.number,
    replicationFactor: random.chance(0.3) ? 1 : undefined,
    configs: random.chance(0.2) ? { 'retention.ms': '-1' } : undefined,
    skipsExisting: random.chance(0.2),
    skipsAcls: random.fork(String(scenario.now)).chance(0.1),
    skippedGroups: random.chance(0.1) ? [GROUP] : undefined,
    isPartial: random.chance(0.2),
    isDryRun: random.chance(0.3),
    spoolFolder: random.chance(0.3) ? '/tmp' : undefined
  }
  return { options, moment: asOf ?? numbered ?? last, location }
}

/** The backups that have copied the topic which had this name at the moment. */
function findBackups(scenario: Scenario, { moment }: Wish, name: string): Backup[] {
  const id = moment.state.topics.get(name)?.id
  return scenario.backups.filter(({ copied, state }) => copied.includes(name) && state.topics.get(name)?.id === id)
}

function findBackupBefore(scenario: Scenario, wish: Wish, name: string): Backup | undefined {
  return findBackups(scenario, wish, name).findLast(({ timeMs }) => timeMs <= wish.moment.timeMs)
}

/** The topics that must come back. Only its records show that a topic was there before its first backup. */
function expectedTopics(scenario: Scenario, wish: Wish): string[] {
  const expected = [...wish.moment.state.topics].filter(([name, { partitions }]) => {
    if (findBackupBefore(scenario, wish, name) !== undefined) return true
    return (
      wish.options.asOfMs !== undefined && findBackups(scenario, wish, name).length > 0 && partitions.flat().length > 0
    )
  })
  return expected.map(([name]) => name)
}

/** Whether the backups have only an earlier topic with the name of a wanted one. It may be that one's original. */
function lacksNamesake(scenario: Scenario, wish: Wish): boolean {
  const earlier = scenario.backups.filter(({ timeMs }) => timeMs <= wish.moment.timeMs)
  if (wish.options.topics !== undefined || wish.options.asOfMs !== undefined) return false

  const isOnlyNamesakeSaved = (name: string): boolean =>
    findBackupBefore(scenario, wish, name) === undefined && earlier.some(({ copied }) => copied.includes(name))
  return [...wish.moment.state.topics.keys()].some(isOnlyNamesakeSaved)
}

/** Some restores are interrupted while they write records, and are then repeated. */
async function runRestore(scenario: Scenario, options: RestoreOptions, location: string): Promise<Result> {
  if (scenario.random.chance(0.2)) {
    const interruption = new Error('interrupted')
    const progress = (step: string): void => {
      if (step === 'Restoring') throw interruption
    }

    try {
      return await scenario.runJob(
        (job) => restore({ ...job, reporter: { ...job.reporter, progress } }, options),
        location
      )
    } catch (error) {
      if (error !== interruption) throw error
      scenario.note(interruption.message)
    }
  }

  // Nobody repairs the backup between the two runs, so this doubt does not excuse a missing record.
  const result = await scenario.runJob((job) => restore(job, options), location)
  const resumed = result.findings.filter((each) => each.code === 'TOPIC_INCOMPLETE' && each.cause === 'unfinished')
  return { ...result, gaps: result.gaps.filter((gap) => !resumed.map(describeFinding).includes(gap)) }
}

/** Undefined after a refusal, which needs a cause. */
async function attempt(scenario: Scenario, wish: Wish, isDryRun: boolean): Promise<Result | undefined> {
  const { options, location } = wish
  try {
    return await runRestore(scenario, { ...options, isDryRun }, location)
  } catch (error) {
    if (!hasReason(error, 'RESTORE_BLOCKED')) throw error

    const isOfDamage = error.code === 'BACKUP_DAMAGED' && scenario.backups.some(({ mayBeDamaged }) => mayBeDamaged)
    const isIncomplete = error.code === 'BACKUP_REFUSED' && error.details.findings.some(({ isGap }) => isGap)
    const needsChoice = error.details.findings.some(({ code }) => code === CHOICE) && !options.includesDeleted
    const isOfTime = (isIncomplete || needsChoice) && options.asOfMs !== undefined
    const isOfNamesake = isIncomplete && lacksNamesake(scenario, wish)
    if (!isOfDamage && !isOfTime && !isOfNamesake) throw error

    scenario.note(error.message)
    return undefined
  }
}

/** A dry run is followed by the real one, which must end alike. */
async function carryOut(scenario: Scenario, wish: Wish): Promise<Result | undefined> {
  scenario.note(wish.options)
  const before = await scenario.listTopics()
  const planned = wish.options.isDryRun ? await attempt(scenario, wish, true) : undefined
  const result = await attempt(scenario, wish, false)
  await scenario.nodes.settle()

  if (wish.options.isDryRun) {
    assert.deepEqual(result?.topics, planned?.topics, 'a dry run has the topics of the real run')
    assert.deepEqual(result?.gaps, planned?.gaps, 'a dry run has the gaps of the real run')
  }
  if (result === undefined) assert.deepEqual(await scenario.listTopics(), before, 'a refused restore creates nothing')
  if (result === undefined || result.gaps.length > 0) {
    const lacksChoice = result === undefined && scenario.story.at(-1)?.includes(CHOICE)
    assert.equal(
      result !== undefined,
      wish.options.isPartial && !lacksChoice,
      'gaps are accepted exactly with --partial'
    )
    assertGapsHaveCause(scenario, wish)
  }
  return result
}

function assertGapsHaveCause(scenario: Scenario, wish: Wish): void {
  if (wish.options.asOfMs !== undefined || lacksNamesake(scenario, wish)) return

  const names = wish.options.topics ?? expectedTopics(scenario, wish)
  const isDamaged = names.some((name) => findBackupBefore(scenario, wish, name)?.mayBeDamaged)
  assert.ok(isDamaged, 'a backup that finished after the last damage restores')
}

/** A point-in-time restore may report that the backups of a deleted topic end earlier, or lack a group's offsets. */
async function checkResult(
  scenario: Scenario,
  wish: Wish,
  name: string,
  { gaps, topics, findings }: Result
): Promise<void> {
  const { options } = wish
  if (gaps.length > 0) return await checkPartialTopic(scenario, wish, name)

  const hasLaterBackup = findBackups(scenario, wish, name).some(({ timeMs }) => timeMs > wish.moment.timeMs)
  const row = topics.find(({ topic }) => topic === (options.newName ?? name))
  if (options.asOfMs === undefined) return await checkTopic(scenario, wish, name)
  if (hasLaterBackup) return await checkTopic(scenario, wish, name, findings)

  assert.ok(row === undefined || row.timeMs < options.asOfMs, 'the result has the time reached')
  const moment = scenario.backups.findLast(
    ({ timeMs, copied }) => timeMs <= wish.moment.timeMs && copied.includes(name)
  )!
  await checkTopic(scenario, { ...wish, moment, options: { ...options, asOfMs: undefined } }, name)
}

/** A finding excuses only the offsets or the group that it reports. */
async function checkTopic(
  scenario: Scenario,
  wish: Wish,
  name: string,
  findings: Result['findings'] = []
): Promise<void> {
  const { options, moment } = wish
  const found = await scenario.observe(options.newName ?? name)
  const backup = findBackupBefore(scenario, wish, name)
  const expected = (options.asOfMs === undefined ? backup : moment)?.state.topics.get(name)
  assert.ok(expected !== undefined, `${name} did not exist then`)

  // An empty partition that was added between two backups may be absent, and its position with it.
  const possible = Object.entries(expected.positions).filter(
    ([partition]) => Number(partition) < found.partitions.length
  )
  const positions = options.skippedGroups === undefined ? Object.fromEntries(possible) : {}
  const partitions = [...expected.partitions]
  for (const finding of findings) {
    if (finding.code !== 'RECORDS_CLEANED_UP' || finding.topic !== name) continue
    const { partition, startOffset, endOffset = 0 } = finding
    partitions[partition] = (partitions[partition] ?? []).filter(
      ({ offset }) => offset < startOffset || offset >= endOffset
    )
  }

  const mayRepeat = findings.some((each) => each.code === 'GROUP_REPEATS' && each.topic === (options.newName ?? name))
  for (const [partition, offset] of Object.entries(found.positions)) {
    const rows = found.partitions[Number(partition)]
    const wanted = positions[partition] ?? 0
    const skipsRecord = rows.some((row) => wanted <= row.offset && row.offset < offset)
    const wasTrimmed = offset > wanted && partitions[Number(partition)] !== expected.partitions[Number(partition)]
    if ((mayRepeat || wasTrimmed) && !skipsRecord) positions[partition] = offset
  }
  assertSameContents(name, { found, expected: { ...expected, partitions, positions } })
  if (backup === undefined) return

  // No backup can know when a setting changed or an empty partition was added, so the one before the time counts.
  const saved = backup.state.topics.get(name)!
  if (saved.partitions.length === expected.partitions.length) {
    assert.equal(found.partitions.length, expected.partitions.length, `the partitions of ${name}`)
  }
  assert.equal(found.replicationFactor, options.replicationFactor ?? saved.replicationFactor, `the replicas of ${name}`)

  const { 'min.insync.replicas': minIsr, ...others } = {
    ...backup.state.inherited,
    ...saved.settings,
    ...options.configs
  }
  const leastIsr = Math.min(Number(minIsr), found.replicationFactor)
  assert.ok(Number(found.effective['min.insync.replicas']) >= leastIsr, `the minimum ISR of ${name}`)
  for (const [setting, value] of Object.entries(others)) {
    assert.equal(found.effective[setting], value, `${setting} of ${name}`)
  }
}

/** A restore that names gaps has only records that were written. */
async function checkPartialTopic(scenario: Scenario, { options }: Wish, name: string): Promise<void> {
  const topics = [...scenario.moments, ...scenario.backups].flatMap(({ state }) => state.topics.get(name) ?? [])
  const { partitions } = await scenario.observe(options.newName ?? name)

  for (const [partition, rows] of partitions.entries()) {
    const written = new Set(
      topics.flatMap((topic) => topic.partitions[partition] ?? []).map((row) => JSON.stringify(row))
    )
    for (const row of rows) assert.ok(written.has(JSON.stringify(row)), `${name}-${partition} had offset ${row.offset}`)
  }
}

const restoreTopic: Step = {
  name: 'restore a topic',
  weight: 4,
  async run(scenario) {
    const drawn = drawWish(scenario)
    const names = expectedTopics(scenario, drawn)
    if (names.length === 0) return 'skipped'

    const name = scenario.random.pick(names)
    const newName = scenario.random.chance(0.6) ? 'copy' : undefined
    if (newName === undefined && scenario.state.topics.has(name)) await removeTopic(scenario, name)

    const wish = { ...drawn, options: { ...drawn.options, topics: [name], newName } }
    const result = await carryOut(scenario, wish)
    if (result === undefined) return 'refused'
    await checkResult(scenario, wish, name, result)

    // Other steps count on a second replica.
    const isKept = newName === undefined && wish.options.replicationFactor === undefined && result.gaps.length === 0
    if (isKept) scenario.state.topics.set(name, await scenario.observe(name))
    else await removeTopic(scenario, newName ?? name)
    return 'done'
  }
}

/** Restores a topic as of a moment beside the original, and compares it. False after a refusal. */
export async function restoresMoment(
  scenario: Scenario,
  name: string,
  { moment, includesDeleted }: { moment: Moment } & Pick<RestoreOptions, 'includesDeleted'>
): Promise<boolean> {
  const options = { topics: [name], newName: 'copy', asOfMs: moment.timeMs, includesDeleted, isPartial: false }
  const wish = { options, moment, location: scenario.location }
  if ((await carryOut(scenario, wish)) === undefined) return false

  await checkTopic(scenario, wish, name)
  await removeTopic(scenario, options.newName)
  return true
}

async function checkUsers(scenario: Scenario, { state }: Moment, { skipsAcls }: RestoreOptions = {}): Promise<void> {
  const withAcl = (await scenario.admin.describeAcls()).map(({ principal }) => principal.replace('User:', ''))
  const withQuota = (await scenario.admin.describeClientQuotas()).map(({ entity }) => entity.user)

  assert.deepEqual(new Set(withAcl), skipsAcls ? new Set() : state.users, 'the users with an ACL')
  assert.deepEqual(new Set(withQuota), state.users, 'the users with a quota')
}

/** All missing topics come back, and rights and settings that have changed since the backup stay as they are. */
const restoreMissing: Step = {
  name: 'restore all topics that the running cluster lacks',
  weight: 2,
  async run(scenario) {
    const drawn = drawWish(scenario)
    const lost = scenario.pickTopic()
    if (lost !== undefined) await removeTopic(scenario, lost.name)
    await changeRights.run(scenario)
    await scenario.nodes.settle()

    const wish = { ...drawn, options: { ...drawn.options, skipsExisting: true } }
    const result = await carryOut(scenario, wish)
    if (result === undefined) return 'refused'

    await checkUsers(scenario, scenario.moment())
    const [{ entries }] = (await scenario.admin.describeConfigs([{ type: 'BROKER', name: '' }])).values()
    assert.equal(
      entries.get('min.insync.replicas')?.value,
      scenario.state.inherited['min.insync.replicas'],
      'the minimum ISR'
    )

    for (const { topic } of result.topics) {
      await checkResult(scenario, wish, topic, result)
      await removeTopic(scenario, topic)
    }
    return 'done'
  }
}

/** Someone has used the new cluster, or has restored an urgent topic first. Returns the options for the rest. */
async function beginNewCluster(scenario: Scenario, wish: Wish): Promise<RestoreOptions> {
  const urgent = expectedTopics(scenario, wish).find((name) => !wish.options.skippedTopics?.includes(name))
  const beginning = scenario.random.pick(['nothing', 'nothing', 'a piece', 'a stray topic'])
  scenario.note(beginning)

  if (beginning === 'a stray topic') {
    await scenario.admin.createTopics([{ name: STRAY, replicationFactor: 1 }])
    await scenario.nodes.settle()
    return { includesSettings: scenario.random.chance(0.5) }
  }
  if (beginning === 'nothing' || urgent === undefined || wish.options.replicationFactor !== undefined) return {}

  const options = { ...wish.options, topics: [urgent], skippedTopics: [] }
  const result = await carryOut(scenario, { ...wish, options })
  if (result !== undefined && result.gaps.length > 0) await removeTopic(scenario, urgent)
  return { skipsExisting: true }
}

/** The end of each scenario. The new nodes have default settings. */
export const restoreCluster: Step = {
  name: 'lose the cluster and restore it',
  weight: 0,
  async run(scenario) {
    const drawn = drawWish(scenario)
    const skippedTopics = expectedTopics(scenario, drawn).filter(() => scenario.random.chance(0.1))
    const wish = { ...drawn, options: { ...drawn.options, skippedTopics } }

    await scenario.disconnect()
    for (const { node } of scenario.nodes.all) node.kill()

    const brokers = wish.options.replicationFactor ?? 3
    scenario.nodes = await Nodes.start(scenario.operator, {
      brokers,
      isTiered: scenario.nodes.store !== undefined,
      settings: {}
    })
    // A broker that has just started may not know the others yet.
    await scenario.nodes.settle()

    const options = { ...wish.options, ...(await beginNewCluster(scenario, wish)) }
    const result = await carryOut(scenario, { ...wish, options })
    if (result === undefined) return 'refused'

    const restored = (await scenario.listTopics()).filter((name) => name !== STRAY)
    const backup = scenario.backups.findLast(({ timeMs }) => timeMs <= wish.moment.timeMs)!
    for (const name of expectedTopics(scenario, wish).filter((name) => !backup.excluded.includes(name))) {
      assert.equal(restored.includes(name), !skippedTopics.includes(name), `${name} is restored unless it is skipped`)
    }

    for (const name of restored) await checkResult(scenario, wish, name, result)
    await checkUsers(scenario, backup, wish.options)

    const [created] = (await scenario.admin.createTopics(['new'], { validateOnly: true })).values()
    assert.equal(created.replicationFactor, brokers, 'the replicas of a new topic')
    return 'done'
  }
}

export const restoreSteps = [restoreTopic, restoreMissing]
