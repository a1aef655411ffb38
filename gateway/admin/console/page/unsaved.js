// The protection of unsaved edits. An edit is a field inside an element with the attribute data-edit, whose text the
// user has changed.
import { confirmAction } from './confirm.js'

const editedFields = () => [...document.querySelectorAll('[data-edit] :is(input, textarea)')]
  .filter(field => field.value != field.defaultValue)

const hasUnsavedEdit = () => editedFields().length > 0

let lastSave = Promise.resolve()

// trackSave returns saved, the promise of a form's save. mayDiscard waits for it, and asks only if it fails.
export function trackSave(form, saved) {
  lastSave = saved.then(() => form.reset(), () => {}) // The caller reports a failure.
  return saved
}

// mayDiscard resolves to true if there is no unsaved edit, or if the user agrees to discard it.
export async function mayDiscard() {
  if (hasUnsavedEdit()) await lastSave
  if (hasUnsavedEdit() && !await confirmAction({
    title: 'Discard your unsaved edit?', detail: 'What you have typed has not been saved.', action: 'Discard',
  })) return false
  for (const field of editedFields()) field.value = field.defaultValue
  return true
}

// guarded returns a version of an action that would remove an editor from the page, which asks first if necessary.
export const guarded = action => async (...args) => { if (await mayDiscard()) action(...args) }

addEventListener('beforeunload', event => { if (hasUnsavedEdit()) event.preventDefault() })
