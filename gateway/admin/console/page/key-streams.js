// The consumer groups of a stream, with their consumers and pending entries.
import { useState } from 'preact/hooks'
import { html } from './html.js'
import { preview } from './bytes.js'
import { formatCount, formatSeconds } from './format.js'
import { Failure, LinkButton, Pager, Table, useLoad } from './key-controls.js'
import { read } from './key-requests.js'
import { pairs } from './lists.js'

const PAGE_ROWS = 100

const readRecords = async (...request) => (await read(...request)).map(record => Object.fromEntries(pairs(record)))
const formatIdle = millis => formatSeconds(millis / 1000)

// PagedTable draws a page of its rows at a time, because XINFO returns all groups or consumers at once.
function PagedTable({ columns, rows }) {
  const [cursors, setCursors] = useState([0]), start = cursors.at(-1), end = start + PAGE_ROWS
  return html`
    <${Table} columns=${columns} rows=${rows.slice(start, end)}/>
    ${rows.length > PAGE_ROWS && html`
      <${Pager} cursors=${cursors} setCursors=${setCursors} next=${end < rows.length ? end : null}/>`}`
}

function Group({ of: key, group }) {
  const [cursors, setCursors] = useState(['-'])
  const { data, error } = useLoad(() => Promise.all([
    readRecords(key.db, 'XINFO', 'CONSUMERS', key.name, group),
    read(key.db, 'XPENDING', key.name, group, cursors.at(-1), '+', PAGE_ROWS + 1),
  ]), [key, cursors])
  if (!data) return html`<${Failure} error=${error}/>`
  const [consumers, pending] = data
  return html`
    <h3 class="spaced">Group <span class="mono">${preview(group)}</span></h3>
    <${PagedTable} columns=${['Consumer', 'Pending', 'Idle']}
      rows=${consumers.map(({ name, pending, idle }) => [preview(name), formatCount(+pending), formatIdle(idle)])}/>
    <${Table} columns=${['Pending entry', 'Consumer', 'Idle', 'Deliveries']} rows=${pending.slice(0, PAGE_ROWS).map(
      ([id, consumer, idle, deliveries]) => [id, preview(consumer), formatIdle(idle), deliveries])}/>
    <${Pager} cursors=${cursors} setCursors=${setCursors} next=${pending[PAGE_ROWS]?.[0]}>
      ${!consumers.length ? 'The group has no consumers.' : !pending.length && 'No entries are pending.'}
    <//>`
}

export function ConsumerGroups({ of: key }) {
  const { data: groups, error } = useLoad(() => readRecords(key.db, 'XINFO', 'GROUPS', key.name), [key])
  const [chosen, choose] = useState(null)
  if (!groups) return html`<${Failure} error=${error}/>`
  if (!groups.length) return html`<p class="muted padded">The stream has no consumer groups.</p>`
  const open = chosen ?? groups[0].name
  const toRow = group => [
    html`<${LinkButton} onClick=${() => choose(group.name)}>${preview(group.name)}<//>`,
    group.lag === null ? 'unknown' : formatCount(+group.lag), formatCount(+group.pending), group['last-delivered-id'],
  ]
  return html`
    <${PagedTable} columns=${['Group', 'Lag', 'Pending', 'Last delivered']} rows=${groups.map(toRow)}/>
    <${Group} key=${open} of=${key} group=${open}/>`
}
