// The command line. Buttons run their commands through it too, so the user always sees what a button does.
import { signal } from '@preact/signals'
import { useEffect, useRef } from 'preact/hooks'
import { html } from './html.js'
import { database, runCommand, view } from './state.js'
import { Hints, commandName, complete, loadSyntax } from './completion.js'
import { mayDiscard } from './unsaved.js'

const PLACEHOLDER = 'Type a command'
const MAX_ENTRIES = 200

export const outputOpen = signal(false)
const entries = signal([]) // commands with their replies
const typedLine = signal('')
const typedEntries = [] // for the arrow keys
let typedIndex = 0
let lastSelect = Promise.resolve() // settles when the most recently typed SELECT has been answered

const prompt = db => `db${db}>`

// newEntry shows only the name of a command, until the node has said which of its arguments are secrets.
const newEntry = command => ({ echo: `${commandName(command) ?? ''} …`.trim() })

// recall returns a history entry up to its first hidden argument, so that the mask is never sent as a value.
const recall = entry => entry?.line ?? entry?.echo.replace(/(\S*\(redacted\)|…).*/s, '') ?? ''

// runAndShow runs a command in the database db, and displays it with its reply. It returns the result of runCommand.
export async function runAndShow(command, db = database.value, entry = newEntry(command)) {
  outputOpen.value = true
  entries.value = [...entries.value.slice(-MAX_ENTRIES), Object.assign(entry, { db })]
  Object.assign(entry, await runCommand(command, db))
  if (entry.echo == command) entry.line = command
  if ((entry.selected ?? database.value) != database.value) {
    if (await mayDiscard()) database.value = entry.selected
    else Object.assign(entry, { locked: true, text: 'Not executed: there is an unsaved edit.' })
  }
  entries.value = [...entries.value]
  return entry
}

function setLine(line) {
  const input = document.getElementById('command')
  input.value = typedLine.value = line
  input.focus()
}

// runTyped runs a typed command once its database is known. It waits only for SELECT, so that the user can still kill a
// slow script.
function runTyped(command) {
  const entry = newEntry(command)
  if (typedEntries.length == MAX_ENTRIES) typedEntries.shift()
  typedIndex = typedEntries.push(entry)
  const answered = lastSelect.then(() => runAndShow(command, database.value, entry))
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
  const prefill = () => setLine(command)
  return html`<button class="button safe" data-command=${command + '…'} onClick=${prefill}>${children}</button>`
}

function handleKey(event) {
  const input = event.target
  if (event.key == 'Enter' && input.value.trim()) {
    runTyped(input.value)
    setLine('')
  } else if (event.key == 'Tab' && !event.shiftKey && complete(input.value)) {
    setLine(complete(input.value))
    event.preventDefault()
  } else if (event.key == 'ArrowUp' && typedIndex > 0) {
    setLine(recall(typedEntries[--typedIndex]))
    event.preventDefault()
  } else if (event.key == 'ArrowDown' && typedIndex < typedEntries.length) {
    setLine(recall(typedEntries[++typedIndex]))
  }
}

function handleFocus() {
  loadSyntax()
  if (entries.value.length) outputOpen.value = true
}

export function CommandLine({ onHelp }) {
  const output = useRef()
  useEffect(() => { loadSyntax() }, [])
  useEffect(() => { if (output.current) output.current.scrollTop = 1e9 }, [entries.value, outputOpen.value])
  const replyClass = entry => entry.locked ? 'text-warn' : entry.failed ? 'text-critical' : 'muted'
  return html`
    <section id="command-line" class=${outputOpen.value ? 'open' : ''}>
      <div id="output" ref=${output} aria-live="polite">
        ${entries.value.map(entry => html`
          <div>${prompt(entry.db)} ${entry.echo}</div>
          <div class=${replyClass(entry)}>${entry.text ?? '…'}</div>`)}
      </div>
      <${Hints} line=${typedLine.value} onChoose=${setLine}/>
      <label>
        <span id="prompt">${prompt(database.value)}</span>
        <input id="command" placeholder=${PLACEHOLDER} aria-label="Command" spellcheck="false" autocomplete="off"
          onKeyDown=${handleKey} onFocus=${handleFocus} onInput=${event => { typedLine.value = event.target.value }}/>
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
