// The command line. Buttons run their commands through it too, so the user always sees what a button does.
import { signal } from '@preact/signals'
import { useEffect, useRef } from 'preact/hooks'
import { html } from './html.js'
import { database, runCommand, view } from './state.js'

const PLACEHOLDER = 'Type a command'
const MAX_ENTRIES = 200

export const outputOpen = signal(false)
const entries = signal([]) // commands with their replies
const typedCommands = [] // for the arrow keys
let typedIndex = 0
let lastSelect = Promise.resolve() // settles when the most recently typed SELECT has been answered

const prompt = db => `db${db}>`

// runAndShow runs a command in the database db, and displays it with its reply.
export async function runAndShow(command, db = database.value) {
  outputOpen.value = true
  const entry = { command, db }
  entries.value = [...entries.value.slice(-MAX_ENTRIES), entry]
  Object.assign(entry, await runCommand(command, db))
  database.value = entry.selected ?? database.value
  entries.value = [...entries.value]
}

// runTyped runs a typed command once its database is known. It waits only for SELECT, so that the user can still kill a
// slow script.
function runTyped(command) {
  const answered = lastSelect.then(() => runAndShow(command))
  if (/^\W*select\b/i.test(command)) lastSelect = answered
}

// CommandButton runs a command when it is clicked, by default in the selected database.
export function CommandButton({ command, db, children }) {
  const run = event => {
    event.stopPropagation()
    runAndShow(command, db)
  }
  return html`<button class="button" data-command=${command} onClick=${run}>${children}</button>`
}

// PrefillButton puts the start of a command into the command line, for the user to complete.
export function PrefillButton({ command, children }) {
  const prefill = () => {
    const input = document.getElementById('command')
    input.value = command
    input.focus()
  }
  return html`<button class="button safe" data-command=${command + '…'} onClick=${prefill}>${children}</button>`
}

function handleKey(event) {
  const input = event.target
  if (event.key == 'Enter' && input.value.trim()) {
    typedIndex = typedCommands.push(input.value)
    runTyped(input.value)
    input.value = ''
  } else if (event.key == 'ArrowUp' && typedIndex > 0) {
    input.value = typedCommands[--typedIndex]
    event.preventDefault()
  } else if (event.key == 'ArrowDown' && typedIndex < typedCommands.length) {
    input.value = typedCommands[++typedIndex] || ''
  }
}

export function CommandLine({ onHelp }) {
  const output = useRef()
  useEffect(() => { if (output.current) output.current.scrollTop = 1e9 }, [entries.value, outputOpen.value])
  const replyClass = entry => entry.locked ? 'text-warn' : entry.failed ? 'text-critical' : 'muted'
  return html`
    <section id="command-line" class=${outputOpen.value ? 'open' : ''}>
      <div id="output" ref=${output} aria-live="polite">
        ${entries.value.map(entry => html`
          <div>${prompt(entry.db)} ${entry.command}</div>
          <div class=${replyClass(entry)}>${entry.text ?? '…'}</div>`)}
      </div>
      <label>
        <span id="prompt">${prompt(database.value)}</span>
        <input id="command" placeholder=${PLACEHOLDER} aria-label="Command" spellcheck="false" autocomplete="off"
          onKeyDown=${handleKey} onFocus=${() => { if (entries.value.length) outputOpen.value = true }}/>
        <span id="connection">
          <span>Connected to ${view.value?.self}</span>
          <button onClick=${onHelp}>? Shortcuts</button>
        </span>
      </label>
    </section>`
}

// previewCommand shows the command of the hovered or focused button as the command line's placeholder.
function previewCommand(event) {
  const input = document.getElementById('command')
  if (input) input.placeholder = event.target.closest?.('[data-command]')?.dataset.command || PLACEHOLDER
}
addEventListener('pointerover', previewCommand)
addEventListener('focusin', previewCommand)
