// The dialog that confirms an irreversible action.
import { signal } from '@preact/signals'
import { useEffect, useRef } from 'preact/hooks'
import { html } from './html.js'
import { Prose } from './components.js'

const question = signal(null)

// confirmAction asks the user, and resolves to true if they choose the action. title names what will be destroyed,
// detail explains the consequences or a safe alternative, and action is the label of the button.
export function confirmAction({ title, detail, action }) {
  question.value?.answer(false)
  return new Promise(resolve => { question.value = { title, detail, action, answer: resolve } })
}

// A question belongs to the page that has asked it.
addEventListener('hashchange', () => {
  question.value?.answer(false)
  question.value = null
})

// The Cancel button comes first and has the focus, so that neither Enter nor Esc destroys anything.
function Dialog({ title, detail, action, answer }) {
  const dialog = useRef()
  useEffect(() => dialog.current.showModal(), [])
  const close = confirmed => {
    dialog.current.close() // This returns the focus to where it was.
    question.value = null
    answer(confirmed)
  }
  return html`
    <dialog id="confirm" ref=${dialog} aria-labelledby="confirm-title" onCancel=${() => close(false)}
        onKeyDown=${event => event.stopPropagation()}>
      <h2 id="confirm-title">${title}</h2>
      <p>${typeof detail == 'string' ? html`<${Prose} text=${detail}/>` : detail}</p>
      <div class="actions">
        <button class="button safe" onClick=${() => close(false)}>Cancel</button>
        <button class="button safe text-critical" onClick=${() => close(true)}>${action}</button>
      </div>
    </dialog>`
}

export const Confirmation = () => question.value && html`<${Dialog} ...${question.value}/>`
