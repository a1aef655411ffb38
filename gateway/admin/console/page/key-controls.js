// The controls that the views of a key share: forms, paging, and the viewer and editor of one value.
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { html } from './html.js'
import { isTruncated } from './bytes.js'
import { capitalize, formatBytes, formatSeconds } from './format.js'
import { guarded, trackSave } from './unsaved.js'
import { FORMAT_NAMES, MAX_VALUE_BYTES, gunzip, gzip, isGzip, showValue } from './value-formats.js'

const SHOWN_LENGTH = 50e3 // characters of a value that are drawn at first, and added by "Show more"

// formatTTL formats a reply of PTTL or HPTTL, which is null if it could not be read.
export const formatTTL = millis => millis == null ? '–' : millis < 0 ? 'none' : formatSeconds(millis / 1000)

// useLoad calls load whenever one of the inputs changes. It returns the latest {data} or {error}, and at first {}.
export function useLoad(load, inputs) {
  const [result, setResult] = useState({})
  useEffect(() => {
    let current = true
    load().then(data => ({ data }), error => ({ error: error.message })).then(next => current && setResult(next))
    return () => { current = false }
  }, inputs)
  return result
}

// useAction returns the message of the last failure, and a function that runs an action unless one is in progress.
export function useAction() {
  const [error, setError] = useState(''), running = useRef(false)
  const run = async action => {
    if (running.current) return
    running.current = true
    setError('')
    try {
      await action()
    } catch (failure) {
      setError(failure.message)
    }
    running.current = false
  }
  return [error, run]
}

export const Failure = ({ error }) => error ? html`<p class="failure" role="alert">${capitalize(error)}</p>` : null

export const LinkButton = ({ onClick, children }) => html`
  <button type="button" onClick=${onClick}><u>${children}</u></button>`

export const Choice = ({ options, selected, onSelect }) => html`
  <span class="tabs">
    ${options.map(option => html`
      <button type="button" class=${option == selected ? 'active' : ''} aria-pressed=${option == selected}
        onClick=${() => onSelect(option)}>${option}</button>`)}
  </span>`

// Form has an input for each of the fields, which map labels to initial texts. It passes their texts to submit.
// safe is set if submit changes no data.
export function Form({ fields, action, submit, onCancel, safe }) {
  const [error, run] = useAction(), form = useRef()
  useEffect(() => { if (onCancel) form.current.elements[0].focus() }, [])
  const onSubmit = event => {
    event.preventDefault()
    const send = async () => submit(...[...form.current.querySelectorAll('input')].map(input => input.value))
    run(() => safe ? send() : trackSave(form.current, send()))
  }
  return html`
    <form class="key-form" ref=${form} data-edit=${safe ? null : true} onSubmit=${onSubmit}>
      ${Object.entries(fields).map(([label, text]) => html`
        <label key=${label}><span class="muted">${label}</span><input class="mono" name=${label} key=${text}
          defaultValue=${text} autocomplete="off" autocapitalize="none" spellcheck=${false}/></label>`)}
      <button class=${safe ? 'button safe' : 'button'}>${action}</button>
      ${onCancel && html`<${LinkButton} onClick=${onCancel}>Cancel<//>`}
      <${Failure} error=${error}/>
    </form>`
}

// Pager moves between pages. cursors has the start of each page up to the current one, and next is null at the end.
export const Pager = ({ cursors, setCursors, next, children }) => html`
  <div class="actions pager">
    <span class="muted">${children}</span>
    ${cursors.length > 1 && html`
      <${LinkButton} key="previous" onClick=${guarded(() => setCursors(cursors.slice(0, -1)))}>Previous<//>`}
    ${next != null && html`
      <${LinkButton} key="next"
        onClick=${guarded(() => next != cursors.at(-1) && setCursors([...cursors, next]))}>Next<//>`}
  </div>`

// Table shows rows of cells, of which the first is a name. It shows nothing if there are no rows.
export const Table = ({ columns, rows }) => rows.length > 0 && html`
  <table class="key-table">
    <thead><tr>${columns.map(column => html`<th>${column}</th>`)}</tr></thead>
    <tbody>${rows.map(row => html`<tr>${row.map((cell, i) => html`<td class=${i ? '' : 'mono'}>${cell}</td>`)}</tr>`)}
    </tbody>
  </table>`

function Editor({ shown, save, onClose }) {
  const [error, run] = useAction(), area = useRef(), draft = shown.draft ?? shown.text
  useEffect(() => area.current.focus(), [])
  const onSubmit = event => {
    event.preventDefault()
    run(async () => {
      if (area.current.value != draft) await trackSave(event.target, save(shown.parse(area.current.value)))
      onClose()
    })
  }
  return html`
    <form data-edit onSubmit=${onSubmit}>
      <textarea class="mono" ref=${area} aria-label="Value" spellcheck=${false} defaultValue=${draft}
        rows=${Math.min(20, draft.split('\n', 20).length + 2)}/>
      <div class="actions"><button class="button">Save</button><${LinkButton} onClick=${onClose}>Cancel<//></div>
      <${Failure} error=${error}/>
    </form>`
}

// Value shows a byte string, which may be truncated, in the format that the user chooses. If save is given, the user
// can edit it. offset is set if value is not the start of its string.
export function Value({ value, save, offset = 0 }) {
  const stored = value.prefix ?? value, cut = isTruncated(value) || offset > 0, compressed = !offset && isGzip(stored)
  const [format, setFormat] = useState(null), [raw, setRaw] = useState(false)
  const [length, setLength] = useState(SHOWN_LENGTH)
  // An edit keeps the value and the save function with which it began, so that a reload cannot hide a conflict.
  const [editing, setEditing] = useState(null), editButton = useRef()
  const inflated = useLoad(async () => compressed && { ...await gunzip(stored, cut), stored }, [stored])
  const inflating = compressed && !raw && !inflated.error
  const content = !inflating ? { bytes: stored, partial: cut } : inflated.data?.stored == stored && inflated.data
  const shown = useMemo(() => content && showValue(content.bytes, format, offset), [content.bytes, format, offset])
  if (!shown) return html`<p class="muted">Decompressing…</p>`
  const saveContent = async bytes => {
    if (bytes.length > MAX_VALUE_BYTES) throw new Error('Not saved: the console edits values of up to 1 MiB.')
    await save(inflating ? await gzip(bytes) : bytes)
  }
  const closeEditor = () => {
    setEditing(null)
    setTimeout(() => editButton.current?.focus()) // The button is hidden until the editor is gone.
  }
  const notes = [
    inflating && !content.partial && `${formatBytes(content.bytes.length)} after decompression.`,
    content.partial && `Only ${formatBytes(content.bytes.length)} of the ${inflating ? 'decompressed ' : ''}value ` +
      'are shown, so it cannot be edited here.',
    shown.escaped && 'Special bytes are escaped, as in \\x00.',
    save && shown.parse === null && `Editing it as ${shown.format} would change other parts of it. Use Text or Hex.`,
  ]
  return html`
    <div class="value">
      <div class="actions">
        ${editing ? html`<b>Editing as ${editing.shown.format}</b>` : html`
          <${Choice} options=${FORMAT_NAMES} selected=${shown.format} onSelect=${setFormat}/>`}
        ${compressed && !editing && html`
          <label><input type="checkbox" checked=${!raw} onChange=${() => setRaw(!raw)}/> Decompress gzip</label>`}
        ${save && shown.parse && !content.partial && html`
          <button key="edit" class="button safe" ref=${editButton} hidden=${Boolean(editing)}
            onClick=${() => setEditing({ shown, save: saveContent })}>Edit</button>`}
        <span class="muted">${notes.filter(Boolean).join(' ')}</span>
      </div>
      <${Failure} error=${shown.error ? `The value cannot be shown as ${format}: ${shown.error}` : inflated.error}/>
      ${editing ? html`<${Editor} ...${editing} onClose=${closeEditor}/>` : !shown.error && html`
        <pre class=${shown.format == 'Hex' ? 'hex' : ''} tabindex="0">${shown.text.slice(0, length)}</pre>
        ${shown.text.length > length && html`
          <${LinkButton} onClick=${() => setLength(length + SHOWN_LENGTH)}>Show more<//>`}`}
    </div>`
}
