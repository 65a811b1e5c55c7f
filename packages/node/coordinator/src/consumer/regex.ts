// Subscriptions by regular expression. Topics are matched in slices, and other requests are handled in between.
// The result is stored as a record of the group.
import type { MetadataImage } from '@odradek/metadata'
import { ConsumerGroupRegularExpressionValue } from '@odradek/protocol'
import type { RE2JS } from 're2js'
import { compileRe2, matchCost, matchesWhole, SLICE_STEPS } from '../re2.ts'
import { type ConsumerGroupRecord, consumerRecord } from './records.ts'

export class RegexMatch {
  readonly regex: string
  readonly version: number
  readonly #pattern: RE2JS
  readonly #names: Iterator<{ readonly name: string }>
  readonly #maySee: (topic: string) => boolean
  /** The matches so far. */
  readonly topics: string[] = []

  constructor(regex: string, image: MetadataImage, maySee: (topic: string) => boolean = () => true) {
    this.#maySee = maySee
    this.regex = regex
    this.version = image.provenance.offset
    this.#pattern = compileRe2(regex)
    this.#names = image.topics()
  }

  /** Matches the next slice of topics. Returns true when all topics have been matched. */
  advance(): boolean {
    for (let steps = 0; steps < SLICE_STEPS;) {
      const next = this.#names.next()
      if (next.done) {
        this.topics.sort()
        return true
      }
      const { name } = next.value
      steps += matchCost(this.#pattern, name)
      if (matchesWhole(this.#pattern, name) && this.#maySee(name)) this.topics.push(name)
    }
    return false
  }

  /** The record of an expression and its matches among all topics. */
  record(groupId: string, now: number): ConsumerGroupRecord {
    const value = ConsumerGroupRegularExpressionValue.create({
      topics: this.topics,
      version: this.version,
      timestamp: now
    })
    return consumerRecord('regex', groupId, this.regex, value)
  }
}
