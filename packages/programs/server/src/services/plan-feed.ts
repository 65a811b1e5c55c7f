import type { ConsolePlan } from '../console/node-console.ts'

/** Passes a broker's latest plan to the services, including a plan that arrived while they were starting. */
export class PlanFeed {
  #latest: ConsolePlan | undefined
  #onPlan: ((plan: ConsolePlan) => void) | undefined

  publish(plan: ConsolePlan): void {
    this.#latest = plan
    this.#onPlan?.(plan)
  }

  subscribe(onPlan: (plan: ConsolePlan) => void): void {
    this.#onPlan = onPlan
    if (this.#latest !== undefined) onPlan(this.#latest)
  }
}
