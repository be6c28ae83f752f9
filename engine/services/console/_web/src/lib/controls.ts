// Findings name commands, which the owner of a machine with the image cannot run. controls.json says
// what takes their place. TestNoRemedyNeedsAShell in cmd/cairn keeps it complete.
import table from './controls.json'

export interface Control {
  /** Commands with their flags but without arguments, or else phrases. */
  for: string[]
  /** Absent if the action cannot be in the console. */
  page?: string
  /** The labels that lead to the control. */
  path?: string
  /** The route that the control calls, as the source spells it. */
  route?: string
  note?: string
}

const entries = (table as Control[]).flatMap((control) => control.for.map((advice) => ({ advice, control })))

/** Returns the control of the longest entry whose words begin the command, and whose flags it has. */
function controlOf(command: string): Control[] {
  const words = command.split(' ')
  const fits = (word: string, i: number) => (i > 0 && word.startsWith('--') ? words.includes(word) : words[i] === word)
  const [best] = entries.filter((e) => e.advice.split(' ').every(fits)).sort((a, b) => b.advice.length - a.advice.length)
  return best ? [best.control] : []
}

/** A single plain word, such as df, is a command. */
const phrases = entries.filter((e) => !/^(cairn |\w+$)/.test(e.advice))

/** Returns the controls for the advice in a message, in which `backticks` enclose a command. */
export function controlsFor(text: string): Control[] {
  const inProse = (prose: string) => phrases.filter((e) => prose.includes(e.advice)).map((e) => e.control)
  return [...new Set(text.split(/`([^`]+)`/).flatMap((part, i) => (i % 2 ? controlOf(part) : inProse(part))))]
}
