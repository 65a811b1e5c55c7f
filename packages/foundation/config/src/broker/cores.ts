import { invalidValue } from '../config-error.ts'
import type { BrokerConfig } from './broker-config.ts'

/** The value of odradek.cores. */
export function configuredCores(config: BrokerConfig): number | 'all' {
  const text = config.get('odradek.cores') ?? '1'
  if (text.toLowerCase() === 'all') return 'all'
  if (/^[1-9]\d*$/.test(text)) return Number(text)
  throw invalidValue('odradek.cores', text, 'Value must be all, or a number of at least 1')
}
