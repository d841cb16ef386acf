import { messageOf, RlnError, type RlnErrorCode } from './errors.ts'
import type { ProverProgress } from './options.ts'
import { type Proof, TREE_DEPTH } from './values.ts'
import type { CircuitInputs } from './witness.ts'

export interface WorkerRequest {
  readonly folder: string
  readonly inputs: CircuitInputs
}

export type WorkerAnswer =
  | { readonly progress: ProverProgress }
  | { readonly proof: Proof }
  | { readonly code: RlnErrorCode; readonly message: string }

export interface ProvingWorker {
  postMessage(request: WorkerRequest): void
  terminate(): unknown
}

type StartWorker = (onAnswer: (answer: WorkerAnswer) => void) => ProvingWorker

/** Runs the worker, and replaces it after a failure. Takes one call at a time. */
export class Engine {
  readonly #start: StartWorker
  readonly #folder: string
  readonly #report: (progress: ProverProgress) => void
  #worker: ProvingWorker | undefined
  #pending: { resolve(proof: Proof): void; reject(error: unknown): void } | undefined

  constructor(start: StartWorker, folder: string, report: (progress: ProverProgress) => void) {
    this.#start = start
    this.#folder = folder
    this.#report = report
  }

  /** Loads the files and makes the slow first proof, for a made-up member. */
  async warmUp(): Promise<void> {
    if (this.#worker === undefined) {
      const path = new Array<bigint>(TREE_DEPTH).fill(0n)
      await this.prove({
        secret: 1n,
        limit: 1,
        index: 0,
        path,
        messageId: 0,
        x: 1n,
        externalNullifier: 1n
      })
      this.#report({ step: 'ready' })
    }
  }

  prove(inputs: CircuitInputs): Promise<Proof> {
    return new Promise((resolve, reject) => {
      this.#pending = { resolve, reject }
      try {
        this.#worker ??= this.#startWorker()
      } catch (cause) {
        throw new RlnError('ERR_RLN_WORKER', `the worker failed to start: ${messageOf(cause)}`, {
          cause
        })
      }
      this.#worker.postMessage({ folder: this.#folder, inputs })
    })
  }

  stop(reason: unknown): void {
    this.#worker?.terminate()
    this.#worker = undefined
    this.#pending?.reject(reason)
  }

  #startWorker(): ProvingWorker {
    const worker = this.#start((answer) => {
      if (worker !== this.#worker) {
        return
      }
      if ('progress' in answer) {
        this.#report(answer.progress)
      } else if ('proof' in answer) {
        this.#pending?.resolve(answer.proof)
      } else {
        this.stop(new RlnError(answer.code, answer.message))
      }
    })
    return worker
  }
}
