// Base classes for processors that need nothing but their context.

import type { FixedKeyRecord, StreamRecord } from './record.ts'
import type { FixedKeyProcessor, FixedKeyProcessorContext, Processor, ProcessorContext } from './types.ts'

abstract class Contextual<C> {
  #context!: C

  init(context: C): void {
    this.#context = context
  }

  protected context(): C {
    return this.#context
  }
}

export abstract class ContextualProcessor<KIn, VIn, KOut, VOut>
  extends Contextual<ProcessorContext<KOut, VOut>>
  implements Processor<KIn, VIn, KOut, VOut>
{
  abstract process(record: StreamRecord<KIn, VIn>): void
}

export abstract class ContextualFixedKeyProcessor<K, VIn, VOut>
  extends Contextual<FixedKeyProcessorContext<K, VOut>>
  implements FixedKeyProcessor<K, VIn, VOut>
{
  abstract process(record: FixedKeyRecord<K, VIn>): void
}
