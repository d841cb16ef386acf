import { Semaphore } from '../../base/lib/async/concurrency.ts'
import type { Deadline } from '../../base/lib/async/deadline.ts'

/** Limits how many pushes take a step at a time. They enter through `PushQueue.enter`. */
export class PushLine {
  readonly main: Semaphore
  /** For small pushes, while a node refuses large ones, which may fill the main line. */
  readonly passing: Semaphore

  constructor(limit: number) {
    this.main = new Semaphore(limit, Infinity)
    this.passing = new Semaphore(limit, Infinity)
  }

  /** True while a push may take the step. */
  has(push: Deadline): boolean {
    return this.main.has(push) || this.passing.has(push)
  }

  /** Lets the next push go on. Safe to call again. */
  leave(push: Deadline): void {
    this.main.leave(push)
    this.passing.leave(push)
  }
}
