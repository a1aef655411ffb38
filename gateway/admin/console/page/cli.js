// The command line. Buttons and people use the same one, so each button shows what it does.
import { signal } from '@preact/signals'
import { useEffect, useRef } from 'preact/hooks'
import { html } from './html.js'
import { run, view } from './state.js'

export const open = signal(false)
const lines = signal([])
const typed = [] // for the arrow keys
let at = 0

/* say runs a command and shows it with its reply. */
export async function say(command) {
  open.value = true
  const line = { command }
  lines.value = [...lines.value.slice(-200), line]
  Object.assign(line, await run(command))
  lines.value = [...lines.value]
  return line
}

/* Do is a button that runs a command, and shows it while it is pointed at. */
export const Do = ({ command, children }) =>
  html`<button class="btn" data-c=${command} onClick=${e => { e.stopPropagation(); say(command) }}>${children}</button>`

/* Draft is a button that puts the beginning of a command into the line, for a person to finish. */
export const Draft = ({ command, children }) => html`<button class="btn safe" data-c=${command + '…'}
  onClick=${() => { const box = document.getElementById('cmd'); box.value = command; box.focus() }}>${children}</button>`

function keys(e) {
  const box = e.target
  if (e.key == 'Enter' && box.value.trim()) {
    typed.push(box.value); at = typed.length
    say(box.value); box.value = ''
  } else if (e.key == 'ArrowUp' && at > 0) { box.value = typed[--at]; e.preventDefault() }
  else if (e.key == 'ArrowDown' && at < typed.length) box.value = typed[++at] || ''
}

export function CommandLine({ onHelp }) {
  const log = useRef()
  useEffect(() => { if (log.current) log.current.scrollTop = 1e9 }, [lines.value, open.value])
  return html`<section id="cl" class=${open.value ? 'open' : ''}>
    <div id="log" ref=${log} aria-live="polite">${lines.value.map(l => html`<div>> ${l.command}</div><div class=${l.locked ? 'wt' : l.failed ? 'bt' : 'q'}>${l.text ?? '…'}</div>`)}</div>
    <label>><input id="cmd" placeholder="Type a command" aria-label="Command" spellcheck="false" autocomplete="off" onKeyDown=${keys} onFocus=${() => { if (lines.value.length) open.value = true }}/>
    <span id="via"><span>Live from ${view.value?.self}</span><button onClick=${onHelp}>? keys</button></span></label></section>`
}

/* What is pointed at, or has the focus, shows its command in the line's place. */
const show = e => { const box = document.getElementById('cmd'); if (box) box.placeholder = e.target.closest?.('[data-c]')?.dataset.c || 'Type a command' }
addEventListener('pointerover', show)
addEventListener('focusin', show)
