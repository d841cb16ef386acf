import { hasErrorCode } from '../../errors.ts'

/** Whether an error says that the data is gone. */
export function isLost(error: unknown): boolean {
  return hasErrorCode(error, 'ERR_STORAGE') && error.reason === 'lost'
}
