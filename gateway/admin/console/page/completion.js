// Completion and syntax for the command line. Both come from the node's command specs.
import { signal } from '@preact/signals'
import { html } from './html.js'
import { getJSON } from './state.js'

const MAX_SUGGESTIONS = 12

const commands = signal(new Map()) // {arguments, summary, words} by a name such as 'CONFIG GET'

// loadSyntax fetches the specs unless it has them. After a failure, the next call tries again.
export async function loadSyntax() {
  if (commands.value.size) return
  const all = await getJSON('/syntax').catch(() => null)
  if (all) commands.value = new Map(Object.entries(all))
}

const wordsOf = line => line.trimStart().toUpperCase().split(/\s+/)
const findName = words => [words.slice(0, 2).join(' '), words[0]].find(name => commands.value.has(name))

// commandName returns the name of the command with which a line begins, if that is a known one.
export const commandName = line => findName(wordsOf(line))

// suggestions returns the commands, subcommands or keywords that the last word of a line could become.
function suggestions(line) {
  if (!line.trim()) return []
  const words = wordsOf(line), last = words.pop(), command = commands.value.get(findName(words))
  if (!last && command?.arguments != 'subcommand') return []
  const all = words.length ? command?.words ?? [] : [...commands.value.keys()].filter(name => !name.includes(' '))
  return all.filter(word => word.startsWith(last))
}

const withLastWord = (line, word) => line.slice(0, line.length - line.split(/\s/).at(-1).length) + word

// complete extends the last word of a line as far as all suggestions agree, or else to the first suggestion. It returns
// null if there is none.
export function complete(line) {
  const words = suggestions(line)
  if (!words.length) return null
  let shared = words[0]
  while (!words.every(word => word.startsWith(shared))) shared = shared.slice(0, -1)
  const extended = withLastWord(line, shared)
  return words.length > 1 && extended.length > line.length ? extended : withLastWord(line, words[0] + ' ')
}

// Hints shows the syntax of the command in line, and the suggestions. A click passes the completed line to onChoose.
export function Hints({ line, onChoose }) {
  const name = commandName(line), command = commands.value.get(name), words = suggestions(line)
  return html`
    <div id="hints">
      ${command && html`
        <p id="syntax"><b>${name}</b> ${command.arguments} <span class="muted">${command.summary}</span></p>`}
      ${words.length > 0 && html`
        <p id="suggestions">
          ${words.slice(0, MAX_SUGGESTIONS).map(word => html`
            <button tabindex="-1" onClick=${() => onChoose(withLastWord(line, word + ' '))}>${word}</button>`)}
          <span class="muted">
            ${words.length > MAX_SUGGESTIONS && `and ${words.length - MAX_SUGGESTIONS} more. `}Tab completes.
          </span>
        </p>`}
    </div>`
}
