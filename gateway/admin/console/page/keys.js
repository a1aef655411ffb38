// The Keys screen: memory usage by key pattern, key search, and bulk deletion.
import { signal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import { html } from './html.js'
import { view, database, screenArgument, navigate, runCommand, getJSON, sleep } from './state.js'
import { HotKeys, InlineBar, KeyLink, ScreenHeader, onEnter, usePolling } from './components.js'
import { formatBytes, formatCount, formatPercent, formatSeconds, plural } from './format.js'
import { KeyValue, loadKey, openKey } from './key-value.js'
import { sumOf } from './lists.js'

const PAGE_KEYS = 200
const SCAN_COUNT = 1000
const SCAN_PAUSE_MILLIS = 20 // the pause between SCAN calls, to limit the effect on other clients
const MIN_LARGE_KEY_BYTES = 10e3

const search = signal(null) // {db, pattern, keys, scanned, cursor, running, error}
const survey = signal(null) // the response from /key-patterns
const bulk = signal(null) // {db, deleting, count, done, error}: the progress of counting or deleting matching keys
let latestBulkID = 0

const isGlob = text => /[*?[]/.test(text)
const scan = (db, cursor, pattern) => runCommand(['SCAN', cursor, 'MATCH', pattern, 'COUNT', String(SCAN_COUNT)], db)

// continueSearch scans until it has found another page of keys, reaches the end, or is superseded by another search.
async function continueSearch(state) {
  const isCurrent = () => search.value?.pattern == state.pattern && search.value.db == state.db
  const target = state.keys.length + PAGE_KEYS
  search.value = { ...state, running: true }
  while (state.keys.length < target && isCurrent()) {
    const reply = await scan(state.db, state.cursor, state.pattern)
    if (!isCurrent()) return
    if (reply.failed) {
      search.value = { ...state, running: false, error: reply.text }
      return
    }
    const [cursor, keys] = reply.value
    state = { ...state, cursor, keys: [...state.keys, ...keys], scanned: state.scanned + SCAN_COUNT }
    if (cursor == '0') break
    search.value = { ...state, running: true }
    await sleep(SCAN_PAUSE_MILLIS)
  }
  if (isCurrent()) search.value = { ...state, running: false }
}

// startSearch opens the key named text, if there is one, and lists the keys that match text as a glob or a prefix.
async function startSearch(db, text) {
  search.value = null
  if (text) await loadKey(text, db)
  if (screenArgument.value != text || database.value != db) return
  continueSearch({ db, pattern: isGlob(text) ? text : text + '*', keys: [], scanned: 0, cursor: '0' })
}

// runBulk counts or deletes the keys that match a pattern. It stops if bulk is cleared or another run starts.
async function runBulk(db, pattern, deleting) {
  const id = ++latestBulkID, isCurrent = () => id == latestBulkID && bulk.value
  let cursor = '0', count = 0
  bulk.value = { db, deleting, count }
  while (isCurrent() && !bulk.value.done) {
    let reply = await scan(db, cursor, pattern)
    const [next, keys] = reply.failed ? ['0', []] : reply.value
    if (!deleting) {
      count += keys.length
    } else if (keys.length && isCurrent()) {
      reply = await runCommand(['UNLINK', ...keys], db)
      count += reply.failed ? 0 : reply.value
    }
    cursor = next
    const error = reply.failed && reply.text
    if (isCurrent()) bulk.value = { db, deleting, count, done: reply.failed || cursor == '0', error }
    await sleep(SCAN_PAUSE_MILLIS)
  }
}

// BulkDelete deletes the keys that match a pattern. It counts them first, so that the user can confirm.
function BulkDelete({ pattern }) {
  const db = bulk.value?.db ?? database.value, cli = view.value.commands.connect + (db ? ` -n ${db}` : '')
  const shellScan = `${cli} --scan --pattern '${pattern.replaceAll("'", "'\\''")}'`
  const start = html`
    <button class="button safe" data-command=${shellScan + ' | wc -l'} onClick=${() => runBulk(db, pattern, false)}>
      Delete matching keys…
    </button>`
  if (!bulk.value) return start
  const { deleting, count, done, error } = bulk.value, keys = plural(count, 'key')
  const cancel = html`<button onClick=${() => { bulk.value = null }}><u>${done ? 'Cancel' : 'Stop'}</u></button>`
  if (error) return html`${start}<span class="text-warn">${error}</span>`
  if (!done) return html`<span>${keys} ${deleting ? 'deleted' : 'counted'} so far.</span>${cancel}`
  if (deleting) return html`<b>${keys} deleted from database ${db}.</b>`
  return html`
    <b>This deletes ${keys} in database ${db}.</b>
    <button class="button" data-command=${`${shellScan} | xargs -r -d '\\n' ${cli} UNLINK`}
      onClick=${() => runBulk(db, pattern, true)}>Delete keys</button>
    ${cancel}`
}

// KeyPatterns lists key patterns, such as user:*, by memory usage.
function KeyPatterns() {
  usePolling(1, async () => { survey.value = await getJSON('/key-patterns').catch(() => survey.value) })
  const { patterns, at, seen, total } = survey.value || { patterns: [], seen: 0, total: 0 }
  const status = at ? `All keys were scanned ${formatSeconds(Math.max(0, view.value.at - at) / 1000)} ago.` :
    `Scanned ${formatCount(seen)} of ${formatCount(total)} keys…`
  return html`
    <table id="key-patterns">
      <thead>
        <tr>
          <th><b>Key patterns</b></th><th class="right">Keys</th><th>Memory</th><th class="right wide-only">No TTL</th>
        </tr>
      </thead>
      <tbody>
        ${patterns.slice(0, 20).map(pattern => html`
          <tr key=${pattern.name}>
            <td><${KeyLink} name=${pattern.name}/></td>
            <td class="right">${formatCount(pattern.keys)}</td>
            <td><${InlineBar} fraction=${pattern.bytes / (patterns[0].bytes || 1)}/>${formatBytes(pattern.bytes)}</td>
            <td class="right wide-only">${formatPercent(1 - pattern.volatile / pattern.keys)}</td>
          </tr>`)}
        <tr><td class="muted" colspan="4">${status}</td></tr>
      </tbody>
    </table>`
}

function LargestKeys() {
  const keys = (survey.value?.largest || []).filter(key => key.bytes >= MIN_LARGE_KEY_BYTES)
  return keys.length > 0 && html`
    <table id="largest-keys" class="spaced">
      <thead><tr><th><b>Largest keys</b></th><th class="right">Memory</th></tr></thead>
      <tbody>
        ${keys.map(key => html`
          <tr><td><${KeyLink} name=${key.name}/></td><td class="right">${formatBytes(key.bytes)}</td></tr>`)}
      </tbody>
    </table>`
}

function searchStatus(state, totalKeys) {
  const progress = `Scanned about ${formatCount(Math.min(state.scanned, totalKeys))} of ${formatCount(totalKeys)} keys`
  if (state.error) return state.error
  if (state.running) return progress + '…'
  if (state.cursor == '0') return state.keys.length ? 'End of results.' : 'No matching keys.'
  return html`${progress}. <button onClick=${() => continueSearch(state)}><u>Load more</u></button>`
}

export function Keys() {
  const text = screenArgument.value, db = database.value, { shards } = view.value, totalKeys = sumOf(shards, 'keys')
  useEffect(() => {
    startSearch(db, text)
    return () => { search.value = openKey.value = bulk.value = null }
  }, [db, text])
  const results = search.value, key = openKey.value, resultsDeleted = bulk.value?.deleting && bulk.value.count > 0
  return html`
    <${ScreenHeader} summary=${`${plural(totalKeys, 'key')}, ${formatBytes(sumOf(shards, 'bytes'))}.`}
        hint=${`Search database ${db} for a key name, or a pattern such as user:*`}>
      <input class="filter" placeholder="Key or pattern" aria-label="Key or pattern" key=${text} defaultValue=${text}
        onKeyDown=${onEnter(value => navigate('keys', value))}/>
    <//>
    ${key && html`<${KeyValue}/>`}
    ${!key && !text && html`
      <div class="columns halves">
        <${KeyPatterns}/>
        <div><${HotKeys} keys=${view.value.hot_keys}/><${LargestKeys}/></div>
      </div>`}
    ${!key && isGlob(text) && results?.keys.length > 0 && html`
      <div class="actions" id="bulk-delete"><${BulkDelete} pattern=${text}/></div>`}
    ${results && !resultsDeleted && html`
      <h3 class="spaced">${key ? 'Keys with this prefix' : 'Keys'}</h3>
      <ul class="keys">
        ${results.keys.filter(name => name != key?.name).map(name => html`
          <li key=${name}><${KeyLink} name=${name}/></li>`)}
      </ul>
      <p class="muted padded">${searchStatus(results, totalKeys)}</p>`}`
}
