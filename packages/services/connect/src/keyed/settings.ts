// The settings of the worker for an upsert sink. Such a sink lists them among its own.

import { setting } from '@odradek/config/define'
import { flag, type Settings } from '../settings.ts'

const DAY_MS = 86_400_000
const LOSS_SETTING = 'errors.lost.records.until'
const SHARE_SETTING = 'tasks.share.topics'
export const FOLLOW_COLUMNS_SETTING = 'columns.follow.source'

export const keyedCopySettings = {
  [FOLLOW_COLUMNS_SETTING]: {
    ...setting.boolean(),
    doc: 'Whether the sink drops a column that the PostgreSQL source has dropped. If unset, a sink that applies deletes stops at the drop. The PostgreSQL sink also needs `true` to rename a column.'
  },
  [SHARE_SETTING]: {
    ...setting.boolean(false),
    doc: 'With upserts or deletes, whether several tasks may read one topic. Enable it only if keys never move to another partition.'
  },
  [LOSS_SETTING]: {
    ...setting.matching(
      setting.stringOrEmpty(),
      /^(?:\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])T(?:[01]\d|2[0-3])(?::[0-5]\d){1,2}Z)?$/,
      'a time such as 2030-01-31T12:00Z'
    ),
    doc: 'Until this time, the sink continues even if its table may lack records because of expiry or a restore.'
  }
}

export const sharesTopics = (settings: Settings): boolean => flag(settings, SHARE_SETTING, false)

/** The command that starts a new generation, for messages. */
export const formatResnapshot = (topic: string): string => `odradek resnapshot ${topic}`

export const acceptsLoss = (settings: Settings, nowMs: number): boolean =>
  nowMs < Date.parse(settings[LOSS_SETTING]?.trim() ?? '')

/** The setting that accepts losses for a day, for messages. */
export const formatConsent = (nowMs: number): string =>
  `${LOSS_SETTING}=${new Date(nowMs + DAY_MS).toISOString().slice(0, 16)}Z`
