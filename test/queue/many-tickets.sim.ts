// What `status` downloads from a large queue.
import { checkStatusBytes, scenario } from './ticket-states.ts'

scenario(
  'status downloads under 20 kB in every state, beside 100,000 waiting, delayed and failed jobs',
  (application) => checkStatusBytes(application, 100_000)
)
