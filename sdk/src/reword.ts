import { InvalidArgumentError } from 'waku-light/errors'

/** Gives an error the text that `@waku/sdk` has, because apps match it. The code and the other fields stay. */
export function reword(error: unknown, message: string): Error {
  return Object.assign(error as Error, { message })
}

/** @throws an {@link InvalidArgumentError} with exactly this text, if the argument is wrong */
export function refuseIf(isWrong: unknown, message: string, parameter = 'decoders'): void {
  if (isWrong) {
    throw reword(new InvalidArgumentError(parameter, message), message)
  }
}
