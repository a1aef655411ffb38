// The key browser, which scans a database in bounded steps and shows the keys that it has found as a tree or a list.
import { signal } from '@preact/signals'
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { html } from './html.js'
import { sleep } from './state.js'
import { KeyLink } from './components.js'
import { formatName, isTruncated, prefixPattern, preview } from './bytes.js'
import { formatBytes, formatCount, plural } from './format.js'
import { Choice, Failure, LinkButton, formatTTL, useAction } from './key-controls.js'
import { confirmEdit, edit, scanKeys, withShrinkingCount } from './key-requests.js'
import { typeLabel } from './key-value.js'
import { sumOf } from './lists.js'

const SCAN_COUNT = 250 // keys that one step examines
const FILTERED_SCAN_COUNT = 1000 // applies after a step in which fewer than a tenth of the keys matched
const SCAN_PAUSE_MILLIS = 20 // between steps, to limit the effect on other clients
const PAUSE_MILLIS_PER_KEY = 0.5 // added for each key that a step has found, because describing it takes three commands
// Unless the user asks for all keys, a scan pauses when it has found PAGE_KEYS more keys or has taken PAGE_STEPS steps.
const PAGE_KEYS = 500
const PAGE_STEPS = 100
// The browser holds at most about MAX_KEYS keys, with names of MAX_NAME_BYTES in total.
const MAX_KEYS = 10e3
const MAX_NAME_BYTES = 8 << 20
const PAGE_ROWS = 200 // rows that are drawn at first, and added by "Show more"
const SEPARATOR = ':'

// scan is {db, pattern, type, keys, nameBytes, cursor, scanned, state, error}. keys maps names to rows, and state is
// 'running', 'paused', 'full' or 'complete'. It outlives the browser, so that it is still there after a visit to a key.
const scan = signal(null)
const layout = signal('Tree')
const order = signal({ column: 'name', descending: false })
const toggledFolders = signal(new Set())
let scanController = new AbortController()

function stopScan() {
  scanController.abort()
  if (scan.value?.state == 'running') scan.value = { ...scan.value, state: 'paused' }
}

export function forgetScan() {
  stopScan()
  scan.value = null
}

const toRow = ([name, type, bytes, ttl]) =>
  ({ name: name.prefix ?? name, truncated: isTruncated(name), type, bytes: bytes && +bytes, ttl: ttl && +ttl })

// updateScannedKey applies what the page of a key has read to the results.
export function updateScannedKey({ db, name, type, bytes, ttl }) {
  if (scan.value?.db != db || !scan.value.keys.has(name)) return
  const keys = new Map(scan.value.keys)
  if (type == 'none') keys.delete(name)
  else keys.set(name, toRow([name, type, bytes, ttl]))
  scan.value = { ...scan.value, keys }
}

// scanStep returns the scan that follows from current after one more step.
async function scanStep(current, count, signal) {
  const [cursor, found] = await scanKeys(current, count, true, signal)
  const rows = found.map(toRow).filter(row => row.type != 'none')
  const keys = rows.length ? new Map([...current.keys, ...rows.map(row => [row.name, row])]) : current.keys
  const nameBytes = rows.reduce((sum, row) => sum + row.name.length, current.nameBytes)
  const state = cursor == '0' ? 'complete' : keys.size >= MAX_KEYS || nameBytes >= MAX_NAME_BYTES ? 'full' : 'running'
  return { ...current, keys, nameBytes, cursor, scanned: current.scanned + count, state }
}

async function continueScan(all) {
  stopScan()
  scanController = new AbortController()
  const { signal } = scanController, target = scan.value.keys.size + PAGE_KEYS
  scan.value = { ...scan.value, state: 'running', error: '' }
  for (let step = 1, count = SCAN_COUNT; !signal.aborted; step++) {
    const current = scan.value
    const next = await withShrinkingCount(count, count => scanStep(current, count, signal))
      .catch(error => ({ ...current, state: 'paused', error: error.message }))
    if (signal.aborted) return
    scan.value = next
    if (next.state != 'running' || !all && (next.keys.size >= target || step == PAGE_STEPS)) return stopScan()
    const found = next.keys.size - current.keys.size
    count = found < count / 10 ? FILTERED_SCAN_COUNT : SCAN_COUNT
    await sleep(SCAN_PAUSE_MILLIS + found * PAUSE_MILLIS_PER_KEY)
  }
}

function startScan({ db, pattern, type }) {
  scan.value = { db, pattern, type, keys: new Map(), nameBytes: 0, cursor: '0', scanned: 0 }
  toggledFolders.value = new Set()
  continueScan(false)
}

// A key without a TTL sorts after every key that has one.
const SORT_VALUES = {
  name: row => row.name, type: row => typeLabel(row.type) ?? '', bytes: row => row.bytes ?? 0,
  ttl: row => (row.ttl ?? -1) < 0 ? Infinity : row.ttl,
}
const compareNames = new Intl.Collator('en', { numeric: true }).compare

function sortRows(rows, { column, descending }) {
  const valueOf = SORT_VALUES[column], direction = descending ? -1 : 1
  const compare = (a, b) => typeof a == 'string' ? compareNames(a, b) : (a > b) - (a < b)
  return rows.sort((a, b) => direction * compare(valueOf(a), valueOf(b)) || compareNames(a.name, b.name))
}

// sharedPrefix returns the longest prefix of all keys that ends with the separator.
function sharedPrefix(keys) {
  const first = keys[0].name
  let length = first.length
  for (const { name } of keys) {
    let i = 0
    while (i < length && name[i] == first[i]) i++
    length = i
  }
  return first.slice(0, first.lastIndexOf(SEPARATOR, length - 1) + 1)
}

// treeRows returns the visible rows for keys whose names share their first start bytes. Keys that also share the next
// part of their names form a folder. A folder is closed at first, unless it holds all the results.
function treeRows(keys, start, depth, sorting, toggled) {
  const groups = new Map(), rows = []
  for (const key of keys) {
    const prefix = key.name.slice(0, key.name.indexOf(SEPARATOR, start) + 1)
    if (!prefix) rows.push(key)
    else if (groups.has(prefix)) groups.get(prefix).push(key)
    else groups.set(prefix, [key])
  }
  for (const members of groups.values()) {
    const [{ type }] = members
    rows.push(members.length == 1 ? members[0] : {
      name: sharedPrefix(members), members, bytes: sumOf(members, 'bytes') || null,
      type: members.every(member => member.type == type) ? type : 'mixed',
    })
  }
  return sortRows(rows, sorting).flatMap(row => {
    const open = Boolean(row.members) && toggled.has(row.name) != (depth == 0 && rows.length == 1)
    const children = open ? treeRows(row.members, row.name.length, depth + 1, sorting, toggled) : []
    return [{ ...row, start, depth, open }, ...children]
  })
}

function toggleFolder(name) {
  const toggled = new Set(toggledFolders.value)
  if (!toggled.delete(name)) toggled.add(name)
  toggledFolders.value = toggled
}

function Name({ name, truncated, members, open, start = 0 }) {
  const label = preview(name.slice(start) || name)
  if (truncated) return html`<span class="muted">(name too long to open) </span><span class="mono">${label}</span>`
  if (!members) return html`<${KeyLink} name=${formatName(name)}>${label}<//>`
  return html`
    <button class="mono" aria-expanded=${open} onClick=${() => toggleFolder(name)}>${label}</button>
    <a class="muted" href=${'#keys/' + encodeURIComponent(formatName(prefixPattern(name)))}
      title="Scan only this prefix"><u>${plural(members.length, 'key')}</u></a>`
}

const COLUMNS = { name: 'Key', type: 'Type', bytes: 'Size', ttl: 'TTL' }

function ColumnHeader([column, label]) {
  const active = order.value.column == column, { descending } = order.value
  const sort = () => { order.value = { column, descending: active ? !descending : column == 'bytes' } }
  return html`
    <th aria-sort=${active ? descending ? 'descending' : 'ascending' : undefined}>
      <button onClick=${sort}>${label}</button>
    </th>`
}

function KeyTable({ keys }) {
  const [limit, setLimit] = useState(PAGE_ROWS), sorting = order.value, toggled = toggledFolders.value
  const isTree = layout.value == 'Tree'
  const rows = useMemo(
    () => isTree ? treeRows([...keys.values()], 0, 0, sorting, toggled) : sortRows([...keys.values()], sorting),
    [keys, isTree, sorting, toggled])
  return html`
    <table class="key-table keys">
      <thead><tr>${Object.entries(COLUMNS).map(ColumnHeader)}</tr></thead>
      <tbody>
        ${rows.slice(0, limit).map(row => html`
          <tr key=${(row.members ? 'folder ' : 'key ') + row.name}>
            <td style=${{ '--depth': row.depth ?? 0 }}><${Name} ...${row}/></td>
            <td>${typeLabel(row.type) ?? '–'}</td>
            <td>${row.bytes == null ? '–' : formatBytes(row.bytes)}</td>
            <td>${!row.members && formatTTL(row.ttl)}</td>
          </tr>`)}
      </tbody>
    </table>
    ${rows.length > limit && html`
      <p class="muted padded">
        ${plural(rows.length - limit, 'more row')}. <${LinkButton} onClick=${() => setLimit(limit + PAGE_ROWS)}>
          Show more
        <//>
      </p>`}`
}

// BulkDelete deletes the keys that match a query. It counts them first, so that the user can confirm.
function BulkDelete({ query }) {
  const [error, run] = useAction(), [progress, setProgress] = useState({}), stopped = useRef(false)
  const stop = () => { stopped.current = true }
  useEffect(() => stop, [])
  // visit passes the names from each step of a scan to handle, and returns the sum of the counts that it returns.
  const visit = async (verb, handle) => {
    let cursor = '0', total = 0
    try {
      do {
        setProgress({ running: true, text: `${plural(total, 'key')} ${verb} so far.` })
        cursor = await withShrinkingCount(FILTERED_SCAN_COUNT, async count => {
          const [next, found] = await scanKeys({ ...query, cursor }, count, false)
          const names = found.map(([name]) => name)
          if (names.some(isTruncated)) throw new Error('A matching key has too long a name for the console.')
          if (names.length && !stopped.current) total += await handle(names)
          return next
        })
        await sleep(SCAN_PAUSE_MILLIS)
      } while (cursor != '0' && !stopped.current)
    } finally {
      const prefix = stopped.current ? 'Stopped. ' : ''
      setProgress({ text: `${prefix}${plural(total, 'key')} ${verb} in database ${query.db}.` })
    }
    return total
  }
  const countAndDelete = async () => {
    stopped.current = false
    const count = await visit('counted', names => names.length)
    if (stopped.current || !count || !await confirmEdit({
      title: `Delete ${plural(count, 'key')} in database ${query.db}?`, action: 'Delete keys',
      detail: `This deletes every ${typeLabel(query.type)} key that matches ${preview(query.pattern)}, ` +
        'including any that are created in the meantime, and cannot be undone.',
    })) return
    try {
      await visit('deleted', async names => +(await edit(query, [['UNLINK', ...names]]))[0])
    } finally {
      if (isScanOf(query)) startScan(query)
    }
  }
  return html`
    <div class="actions" id="bulk-delete">
      <button class="button safe" onClick=${progress.running ? stop : () => run(countAndDelete)}>
        ${progress.running ? 'Stop' : 'Delete matching keys…'}
      </button>
      <span role="status">${progress.text}</span>
      <${Failure} error=${error}/>
    </div>`
}

const isScanOf = query => ['db', 'pattern', 'type'].every(field => scan.value?.[field] == query[field])

function scanSummary({ keys, scanned, state, error }, total) {
  if (error && !keys.size) return 'Partial result: the scan has failed.'
  const found = plural(keys.size, 'key')
  if (state == 'complete') return keys.size ? `${found}. The scan is complete.` : 'No matching keys.'
  const covered = Math.max(keys.size, Math.min(scanned, total ?? scanned))
  const progress = `${found} found in about ${formatCount(covered)}` + (total ? ` of ${formatCount(total)}` : '')
  if (state == 'running') return `Scanning: ${progress}…`
  return `Partial result: ${progress}. Counts, sizes and sorting cover only these keys.` +
    (state == 'full' ? ' The browser holds no more, so narrow the pattern.' : '')
}

// KeyBrowser shows the keys that match query, which is {db, pattern, type, deletable}. total is the number of keys in
// the database, if it is known.
export function KeyBrowser({ query, total }) {
  useEffect(() => {
    if (!isScanOf(query)) startScan(query)
    return stopScan
  }, [query.db, query.pattern, query.type])
  if (!isScanOf(query)) return null
  const { keys, state, error } = scan.value
  // The first button stays in place while its meaning changes, so that it keeps the focus.
  const [label, action] = state == 'running' ? ['Stop', stopScan] :
    state == 'paused' ? ['Scan more', () => continueScan(false)] : ['Scan again', () => startScan(query)]
  return html`
    <section id="key-browser">
      <div class="actions" id="scan-status">
        <${Choice} options=${['Tree', 'List']} selected=${layout.value} onSelect=${name => { layout.value = name }}/>
        <span class=${state == 'paused' || state == 'full' ? 'text-warn' : 'muted'}>
          ${scanSummary(scan.value, total)}
        </span>
        <${LinkButton} onClick=${action}>${label}<//>
        ${state == 'paused' && html`
          <${LinkButton} onClick=${() => continueScan(true)}>Scan all<//>
          <${LinkButton} onClick=${() => startScan(query)}>Start over<//>`}
      </div>
      <${Failure} error=${error}/>
      ${query.deletable && html`<${BulkDelete} key=${JSON.stringify(query)} query=${query}/>`}
      ${keys.size > 0 && html`<${KeyTable} keys=${keys}/>`}
    </section>`
}
