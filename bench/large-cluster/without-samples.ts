// Preloaded into a console, so that it takes no samples for its charts. It has no effect on a built package.
import { Samples } from '@odradek/operations'

Samples.prototype.start = () => {}
