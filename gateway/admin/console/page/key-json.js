// The view of a JSON document. It shows the value at a path, or lists its children if that value is large.
import { useState } from 'preact/hooks'
import { html } from './html.js'
import { fromText, isTruncated, preview, toText } from './bytes.js'
import { formatBytes, plural } from './format.js'
import { Failure, Form, LinkButton, Pager, Table, Value, useLoad } from './key-controls.js'
import { read, readReplies, valueOf } from './key-requests.js'
import { MAX_VALUE_BYTES } from './value-formats.js'
import { guarded } from './unsaved.js'

const MAX_CONTAINER_BYTES = 256 << 10 // of memory; the text can be several times as long
const MAX_LISTED_MEMBERS = 10e3 // No command lists only some of an object's names.
const PAGE_CHILDREN = 50

const describeCommands = (name, path) =>
  [['JSON.TYPE', name, fromText(path)], ['JSON.DEBUG', 'MEMORY', name, fromText(path)]]

// listChildren returns the number of a container's children, and {label, path} for a page of them if it can list them.
async function listChildren({ db, name }, path, type, start) {
  const count = +await read(db, type == 'array' ? 'JSON.ARRLEN' : 'JSON.OBJLEN', name, fromText(path))
  if (type == 'array') {
    const indexes = Array.from({ length: Math.min(PAGE_CHILDREN, count - start) }, (_, i) => start + i)
    return [count, indexes.map(index => ({ label: index, path: `${path}[${index}]` }))]
  }
  if (count > MAX_LISTED_MEMBERS) return [count, null]
  const [names] = await read(db, 'JSON.OBJKEYS', name, fromText(path))
  return [count, names.slice(start, start + PAGE_CHILDREN).filter(member => !isTruncated(member)).map(member =>
    ({ label: preview(member), path: `${path}["${toText(member).replace(/["\\]/g, '\\$&')}"]` }))]
}

function Children({ of: key, path, type, open }) {
  const [cursors, setCursors] = useState([0]), start = cursors.at(-1)
  const { data, error } = useLoad(async () => {
    const [count, children] = await listChildren(key, path, type, start)
    const replies = children && await readReplies(key.db, children.flatMap(c => describeCommands(key.name, c.path)))
    const toRow = (child, i) => [
      html`<${LinkButton} onClick=${() => open(child.path)}>${child.label}<//>`,
      valueOf(replies[2 * i]), formatBytes(+valueOf(replies[2 * i + 1])),
    ]
    return { count, rows: children?.map(toRow) }
  }, [key, cursors])
  if (!data) return html`<${Failure} error=${error}/>`
  const { count, rows } = data, end = start + PAGE_CHILDREN, isArray = type == 'array'
  return html`
    <p class="muted">
      ${`This ${type} has ${plural(count, isArray ? 'element' : 'member')}, and is too large to show at once. `}
      ${rows ? 'Choose one, or enter a path.' : 'Enter the path of a member.'}
    </p>
    ${rows && html`
      <${Table} columns=${[isArray ? 'Index' : 'Member', 'Type', 'Size']} rows=${rows}/>
      <${Pager} cursors=${cursors} setCursors=${setCursors} next=${end < count ? end : null}>
        Page ${cursors.length}
      <//>`}`
}

// readPath returns the type of the only value at path. Unless that is a large container, it adds the reply of JSON.GET.
async function readPath({ db, name }, path) {
  if (!path.startsWith('$')) throw new Error('A path starts with $, as in $.items[0].')
  const [types, sizes] = (await readReplies(db, describeCommands(name, path))).map(valueOf)
  if (types?.length != 1) throw new Error(`The path must match one value, but it matches ${types?.length ?? 0}.`)
  const [type] = types, bytes = +sizes[0]
  if (type != 'string' && bytes > MAX_CONTAINER_BYTES) return { type }
  if (bytes > MAX_VALUE_BYTES) throw new Error(`This string has ${formatBytes(bytes)}, and is too long to show.`)
  const [reply] = await readReplies(db, [['JSON.GET', name, fromText(path)]], true), matches = valueOf(reply)
  // The reply is an array of the matches, whose brackets are not part of the value.
  const value = isTruncated(matches) ? { ...matches, prefix: matches.prefix.slice(1) } : matches.slice(1, -1)
  return { type, reply, value }
}

function PathValue({ of: key, path, open, change }) {
  const { data, error } = useLoad(() => readPath(key, path), [key])
  if (!data) return html`<${Failure} error=${error}/>`
  const save = bytes => change([['JSON.SET', key.name, fromText(path), bytes, 'XX']], [key.typeReply, data.reply])
  return data.reply ? html`<${Value} value=${data.value} save=${save}/>` :
    html`<${Children} of=${key} path=${path} type=${data.type} open=${open}/>`
}

export function Document({ of: key, change }) {
  const [paths, setPaths] = useState(['$']), path = paths.at(-1)
  const go = guarded(setPaths), open = next => go([...paths, next.trim()])
  return html`
    <${Form} fields=${{ Path: path }} action="Show" submit=${open} safe/>
    ${paths.length > 1 && html`<p><${LinkButton} onClick=${() => go(paths.slice(0, -1))}>Back<//></p>`}
    <${PathValue} key=${path} of=${key} path=${path} open=${open} change=${change}/>`
}
