import { readGuides } from './guides.ts'
import { itRuns } from './run.ts'

const samples = readGuides()
const inReadme = samples.filter(({ name }) => name.endsWith(' of README.md'))

describe('the samples of the README', () => itRuns(inReadme))

describe('the first sample of each guide, and each example [slow]', () =>
  itRuns(samples.filter((sample) => !inReadme.includes(sample))))
