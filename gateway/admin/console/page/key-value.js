// The page of one key, which reads a large value one page at a time and edits it in place.
import { signal } from '@preact/signals'
import { useMemo, useState } from 'preact/hooks'
import { html } from './html.js'
import { database, navigate, screenArgument } from './state.js'
import { onEnter } from './components.js'
import { formatName, fromText, isTruncated, parseName, prefixPattern, preview, toPattern } from './bytes.js'
import { formatBytes, formatCount, plural } from './format.js'
import { Choice, Failure, Form, LinkButton, Pager, Value, formatTTL, useAction, useLoad } from './key-controls.js'
import { Document } from './key-json.js'
import { confirmEdit, edit, read, readReplies, valueOf, withShrinkingCount } from './key-requests.js'
import { SERIES, Series } from './key-series.js'
import { SKETCHES, Sketch } from './key-sketches.js'
import { ConsumerGroups } from './key-streams.js'
import { SUGGESTIONS, Suggestions } from './key-suggestions.js'
import { COLLECTIONS, COORDINATES, TTLForm } from './key-types.js'
import { guarded, mayDiscard } from './unsaved.js'
import { MAX_VALUE_BYTES } from './value-formats.js'

const PAGE_ELEMENTS = 100
const PAGE_BYTES = 4 << 20 // A page has fewer elements if their average size would make it larger than this.

export const TYPES = {
  string: { sizeCommand: 'STRLEN', unit: ['byte'] }, ...COLLECTIONS, 'ReJSON-RL': { label: 'JSON' }, ...SKETCHES,
  'TSDB-TYPE': SERIES, trietype0: SUGGESTIONS,
}

// typeLabel returns the name under which a reply of TYPE is shown.
export const typeLabel = type => TYPES[type]?.label ?? type

// openKey is {db, name, type, typeReply, size, bytes, ttl, encoding}. Its type is 'none' once it has been deleted, and
// the fields after size are null if the user may not read them.
export const openKey = signal(null)

async function describeKey(db, name) {
  const [typeReply, ...optional] = await readReplies(db, [
    ['TYPE', name], ['MEMORY', 'USAGE', name], ['PTTL', name], ['OBJECT', 'ENCODING', name],
  ])
  const type = valueOf(typeReply), [bytes, ttl, encoding] = optional.map(reply => reply.value)
  const sizeCommand = TYPES[type]?.sizeCommand, size = sizeCommand ? +await read(db, sizeCommand, name) : 0
  return { db, name, type, typeReply, size, bytes, ttl, encoding }
}

// loadKey sets openKey to the key that text names in the database db, or to null if there is none. Other screens link
// to keys without quoting their names, so text is also tried literally.
export async function loadKey(text, db) {
  openKey.value = null
  for (const name of new Set([parseName(text), fromText(text)])) {
    const key = await describeKey(db, name)
    if (database.value != db || screenArgument.value != text) return
    if (key.type == 'none') continue
    openKey.value = key
    return
  }
}

async function reload({ db, name }) {
  const key = await describeKey(db, name)
  if (openKey.value?.db == db && openKey.value.name == name) openKey.value = key
}

// change runs an edit, and then shows its result. It returns the replies.
async function change(key, commands, checks) {
  const replies = await edit(key, commands, checks)
  await reload(key)
  return replies
}

function HyperLogLog({ of: key }) {
  // With two arguments, PFCOUNT does not write its result to the key.
  const { data, error } = useLoad(() => read(key.db, 'PFCOUNT', key.name, key.name), [key])
  const add = text => change(key, [['PFADD', key.name, parseName(text)]], [key.typeReply])
  return html`
    ${data && html`<p class="metric">${formatCount(+data)} <i>distinct elements, estimated by this HyperLogLog</i></p>`}
    <${Failure} error=${error}/>
    <${Form} fields=${{ Element: '' }} action="Add" submit=${add}/>`
}

function StringValue({ of: key }) {
  const [cursors, setCursors] = useState([0])
  const { data, error } = useLoad(async () => {
    // The range has one byte more than the node keeps, so the reply is truncated if the string continues.
    const offset = cursors.at(-1)
    const [reply] = await readReplies(key.db, [['GETRANGE', key.name, offset, offset + MAX_VALUE_BYTES]], true)
    return { reply, offset, value: valueOf(reply) }
  }, [key, cursors])
  if (!data) return html`<${Failure} error=${error}/>`
  const { reply, offset, value } = data, end = offset + (value.prefix ?? value).length
  const save = bytes => change(key, [['SET', key.name, bytes, 'KEEPTTL']], [key.typeReply, reply])
  return html`
    ${!offset && /^HYLL[\0\x01]\0\0\0/.test(value) && html`<${HyperLogLog} of=${key}/>`}
    <${Value} key=${offset} value=${value} offset=${offset} save=${save}/>
    ${(offset > 0 || isTruncated(value)) && html`
      <${Pager} cursors=${cursors} setCursors=${setCursors} next=${isTruncated(value) ? end : null}>
        Bytes ${formatCount(offset)} to ${formatCount(end - 1)}
      <//>`}`
}

// readElement returns an element's value, whether it exists, and the checks that it is unchanged.
async function readElement(key, type, id) {
  const commands = [type.read, type.contains].filter(Boolean).map(command => command(key.name, id))
  const replies = await readReplies(key.db, commands, true), values = replies.map(valueOf), [value] = values
  const exists = type.contains ? values.at(-1) == '1' : value !== null && !(Array.isArray(value) && !value.length)
  return { value, exists, checks: [key.typeReply, ...replies] }
}

function Element({ of: key, type, id, onRemove }) {
  const { data, error } = useLoad(() => readElement(key, type, id), [key]), [failure, run] = useAction()
  const save = useMemo(() => (...commands) => change(key, commands, data.checks), [data])
  if (!data?.exists) return html`<${Failure} error=${data ? `This ${type.unit[0]} no longer exists.` : error}/>`
  const remove = async () => {
    const isLast = key.size == 1 && key.type != 'stream'
    if (!await confirmEdit({
      title: `Delete the ${type.unit[0]} ${preview(id)} of ${preview(key.name)}?`, action: 'Delete ' + type.unit[0],
      detail: `This cannot be undone.${isLast ? ' The key is deleted too, because it has nothing else.' : ''}`,
    })) return
    await save(...type.remove(key.name, id))
    onRemove()
  }
  return html`
    <${type.Element} of=${key} id=${id} value=${data.value} save=${save}/>
    <div class="actions"><button class="button" onClick=${() => run(remove)}>Delete ${type.unit[0]}…</button></div>
    <${Failure} error=${failure}/>`
}

// addInputs converts the texts of a type's addFields. Only names can be quoted, because quotes are ordinary characters
// in a value.
export const addInputs = (type, texts) => texts.map((text, i) => i || type.appends ? fromText(text) : parseName(text))

function AddForm({ of: key, type, onClose }) {
  const submit = async (...texts) => {
    const inputs = addInputs(type, texts)
    const old = type.appends ? { checks: [key.typeReply] } : await readElement(key, type, inputs[0])
    if (old.exists) throw new Error(`Not added: this ${type.unit[0]} already exists. Open it to change it.`)
    await change(key, [await type.add(key, ...inputs)], old.checks)
    onClose()
  }
  const fields = Object.fromEntries(type.addFields.map(label => [label, '']))
  return html`<${Form} fields=${fields} action="Add" submit=${submit} onCancel=${onClose}/>`
}

function Collection({ of: key, type }) {
  const [cursors, setCursors] = useState(['']), [pattern, setPattern] = useState('')
  const [openID, setOpenID] = useState(null), [adding, setAdding] = useState(false)
  const { data, error } = useLoad(() => {
    const count = Math.min(PAGE_ELEMENTS, Math.ceil(PAGE_BYTES * (key.size + 1) / (key.bytes ?? 1)))
    return withShrinkingCount(count, count => type.page(key, { cursor: cursors.at(-1), pattern, count }))
  }, [key, cursors])
  const [rows, next] = data ?? [[], null], byPattern = type.search == 'pattern'
  const label = byPattern ? `Find a ${type.unit[0]} by prefix or pattern` : type.search
  const search = text => {
    setPattern(byPattern && text ? toPattern(parseName(text)) : '')
    setCursors([byPattern ? '' : parseName(text)])
  }
  const Row = ({ id, cells }) => html`
    <tr>
      <td class="mono">
        ${isTruncated(id) ? `(${formatBytes(id.size)}, too long to open) ${preview(id)}` : html`
          <button aria-expanded=${id === openID} onClick=${guarded(() => setOpenID(id === openID ? null : id))}>
            ${preview(id)}
          </button>`}
      </td>
      ${cells.map(cell => html`<td class="mono">${cell}</td>`)}
    </tr>
    ${id === openID && html`
      <tr class="element" key=${id}>
        <td colspan=${type.columns.length}>
          <${Element} of=${key} type=${type} id=${id} onRemove=${() => setOpenID(null)}/>
        </td>
      </tr>`}`
  return html`
    <div class="actions">
      <input class="filter" placeholder=${label} aria-label=${label} onKeyDown=${onEnter(guarded(search))}/>
      <button class="button safe" onClick=${() => setAdding(true)}>Add ${type.unit[0]}…</button>
    </div>
    ${adding && html`<${AddForm} of=${key} type=${type} onClose=${() => setAdding(false)}/>`}
    <${Failure} error=${error}/>
    <table class=${'key-table elements ' + key.type}>
      <thead><tr>${type.columns.map(column => html`<th>${column}</th>`)}</tr></thead>
      <tbody>${rows.map(Row)}</tbody>
    </table>
    <${Pager} cursors=${cursors} setCursors=${setCursors} next=${next}>
      ${data && `Page ${cursors.length}: ${plural(rows.length, ...type.unit)}. ` +
        (next == null ? 'End of value.' : pattern ? 'The search is not finished.' : '')}
    <//>`
}

const Elements = ({ of: key }) => html`<${Collection} of=${key} type=${COLLECTIONS[key.type]}/>`

// VIEWS has the views of the types for which a table of elements is not the only one.
const VIEWS = {
  string: { Value: StringValue },
  zset: { Scores: Elements, Coordinates: ({ of: key }) => html`<${Collection} of=${key} type=${COORDINATES}/>` },
  stream: { Entries: Elements, 'Consumer groups': ConsumerGroups },
  'ReJSON-RL': { Document },
  'TSDB-TYPE': { Series },
  trietype0: { Suggestions },
  ...Object.fromEntries(Object.keys(SKETCHES).map(type => [type, { Sketch }])),
}

function Views({ of: key }) {
  const views = VIEWS[key.type] ?? { Elements }, names = Object.keys(views), [name, select] = useState(names[0])
  return html`
    ${names.length > 1 && html`<${Choice} options=${names} selected=${name} onSelect=${guarded(select)}/>`}
    <${views[name]} of=${key} change=${(commands, checks) => change(key, commands, checks)}/>`
}

export function KeyValue() {
  const key = openKey.value, { db, name } = key, type = TYPES[key.type]
  const [error, run] = useAction(), [settingTTL, setSettingTTL] = useState(false)
  const details = useLoad(async () => type?.describe?.(key), [key])
  const size = type?.unit && plural(key.size, ...type.unit), label = typeLabel(key.type)
  const expiry = key.ttl && (key.ttl < 0 ? 'no TTL' : 'expires in ' + formatTTL(key.ttl))
  const facts = [
    label, size, details.data, key.bytes && formatBytes(+key.bytes), key.encoding, expiry, 'database ' + db,
  ]
  const remove = async () => {
    if (await confirmEdit({
      title: `Delete the key ${preview(name)}?`, action: 'Delete key',
      detail: `This deletes the ${label}${size ? ' and its ' + size : ''} from database ${db}, and cannot be ` +
        'undone. To keep it for a while, set a TTL instead.',
    })) await change(key, [['UNLINK', name]])
  }
  const saveTTL = async seconds => {
    await change(key, [seconds ? ['EXPIRE', name, seconds] : ['PERSIST', name]])
    setSettingTTL(false)
  }
  // The editor of a string survives a reload. That of an element does not if the element has left the page.
  const reloadOnRequest = async () => {
    if (key.type == 'string' && await read(db, 'TYPE', name) == 'string' || await mayDiscard()) await reload(key)
  }
  const browsePrefix = () => navigate('keys', formatName(prefixPattern(name.replace(/:[^:]*$/, ':'))))
  return html`
    <div class="key-value">
      <div class="screen-header">
        <b class="mono">${preview(name)}</b>
        <span class="muted">${type ? facts.filter(Boolean).join(', ') : 'This key no longer exists.'}</span>
        <${LinkButton} onClick=${browsePrefix}>Keys with this prefix<//>
        <${LinkButton} onClick=${() => run(reloadOnRequest)}>Reload<//>
        ${type && html`
          <button class="button safe" onClick=${() => setSettingTTL(true)}>Change TTL…</button>
          <button class="button" onClick=${() => run(remove)}>Delete key…</button>`}
      </div>
      <${Failure} error=${error || details.error}/>
      ${type && settingTTL && html`
        <${TTLForm} subject=${'the key ' + preview(name)} millis=${+(key.ttl ?? -1)} save=${saveTTL}
          onCancel=${() => setSettingTTL(false)}/>`}
      ${type && html`<${Views} key=${key.type} of=${key}/>`}
    </div>`
}
