// The Keys screen: the key browser, the page of a key, and the keys that take the most memory or time.
import { signal } from '@preact/signals'
import { useEffect, useState } from 'preact/hooks'
import { html } from './html.js'
import { view, database, outage, screenArgument, navigate, runCommand, getJSON } from './state.js'
import { HotKeys, InlineBar, KeyLink, ScreenHeader, onEnter, usePolling } from './components.js'
import { parseName, toPattern } from './bytes.js'
import { formatBytes, formatCount, formatPercent, formatSeconds, plural } from './format.js'
import { KeyBrowser, forgetScan, updateScannedKey } from './key-browser.js'
import { Failure, useLoad } from './key-controls.js'
import { NewKey } from './key-create.js'
import { KeyValue, TYPES, loadKey, openKey, typeLabel } from './key-value.js'
import { sumOf } from './lists.js'
import { mayDiscard } from './unsaved.js'

const DATABASES = 16
const KEY_COUNT_SECONDS = 5 // how often the keys of each database are counted
const MIN_LARGE_KEY_BYTES = 10e3

const survey = signal(null) // the response from /key-patterns
const keyCounts = signal(null) // the number of keys by database, or null if it could not be read
const typeFilter = signal('')

const keyCount = db => outage.value ? undefined : keyCounts.value?.get(db)

async function countKeys() {
  const { failed, value } = await runCommand(['INFO', 'keyspace'])
  keyCounts.value = failed ? null : new Map([...value.matchAll(/^db(\d+):keys=(\d+)/gm)].map(([, db, n]) => [+db, +n]))
}

function describeSurvey({ at, seen = 0, total = 0, missing_shards: missing }) {
  if (missing) return `The keys of ${missing} of ${view.value.shards.length} shards are out of reach, and not counted.`
  return at ? `All keys were scanned ${formatSeconds(Math.max(0, view.value.at - at) / 1000)} ago.` :
    `Scanned ${formatCount(seen)} of ${formatCount(total)} keys…`
}

// MemoryByPrefix lists groups of keys with similar names, such as user:*, by memory usage in all databases.
function MemoryByPrefix() {
  usePolling(1, async () => { survey.value = await getJSON('/key-patterns').catch(() => survey.value) })
  const { patterns = [], missing_shards: missing } = survey.value || {}, status = describeSurvey(survey.value || {})
  return html`
    <table id="memory-by-prefix">
      <thead>
        <tr>
          <th><b>Memory by prefix</b></th><th class="right">Keys</th>
          <th>Memory</th><th class="right wide-only">No TTL</th>
        </tr>
      </thead>
      <tbody>
        ${missing > 0 && html`<tr><td class="text-warn wrap" colspan="4">${status}</td></tr>`}
        ${patterns.slice(0, 20).map(pattern => html`
          <tr key=${pattern.name}>
            <td><${KeyLink} name=${pattern.name}/></td>
            <td class="right">${formatCount(pattern.keys)}</td>
            <td><${InlineBar} fraction=${pattern.bytes / (patterns[0].bytes || 1)}/>${formatBytes(pattern.bytes)}</td>
            <td class="right wide-only">${formatPercent(1 - pattern.volatile / pattern.keys)}</td>
          </tr>`)}
        ${!missing && html`<tr><td class="muted" colspan="4">${status}</td></tr>`}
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

async function selectDatabase({ target }) {
  const db = +target.value
  if (await mayDiscard()) database.value = db
  target.value = database.value
}

const Filters = ({ text }) => html`
  <div class="actions key-filters">
    <select id="database" aria-label="Database" value=${database.value} onChange=${selectDatabase}>
      ${Array.from({ length: DATABASES }, (_, db) => html`
        <option value=${db}>
          Database ${db}${keyCount(db) ? ` (${plural(keyCount(db), 'key')})` : ''}
        </option>`)}
    </select>
    ${!openKey.value && html`
      <select id="key-type" aria-label="Type" value=${typeFilter.value}
          onChange=${event => { typeFilter.value = event.target.value }}>
        <option value="">All types</option>
        ${Object.keys(TYPES).map(type => html`<option value=${type}>${typeLabel(type)}</option>`)}
      </select>`}
    <input id="key-search" class="filter" placeholder="Key, prefix or pattern such as user:*" key=${text}
      aria-label="Key, prefix or pattern" defaultValue=${text} onKeyDown=${onEnter(value => navigate('keys', value))}/>
    ${text && html`<a href="#keys"><u>All keys</u></a>`}
  </div>`

export function Keys() {
  const text = screenArgument.value, db = database.value, { shards } = view.value, key = openKey.value
  const [creating, setCreating] = useState(false), [created, setCreated] = useState(0)
  const openCreated = name => {
    setCreating(false)
    forgetScan()
    countKeys()
    if (name == text) setCreated(created + 1)
    else navigate('keys', name)
  }
  usePolling(KEY_COUNT_SECONDS, countKeys)
  useEffect(() => forgetScan, [])
  useEffect(() => () => { openKey.value = null }, [db, text])
  useEffect(() => { if (key) updateScannedKey(key) }, [key])
  // The browser appears, and scans, only once it is known that text does not name a key. A failed lookup does not rule
  // it out, because the user may have access to keys that match a pattern but not to a key of that name.
  const { data: lookup } = useLoad(async () => {
    const error = text && await loadKey(text, db).catch(failure => failure.message)
    return { db, text, error }
  }, [db, text, created])
  const browsing = !key && lookup?.db == db && lookup.text == text
  const name = parseName(text), pattern = toPattern(name), isGlob = pattern == name
  const query = { db, pattern, type: typeFilter.value, deletable: isGlob }
  const totals = `${plural(sumOf(shards, 'keys'), 'key')}, ${formatBytes(sumOf(shards, 'bytes'))}.`
  return html`
    <${ScreenHeader} summary=${outage.value ? 'The keys cannot be counted right now.' : totals}>
      <button class="button safe" onClick=${() => setCreating(true)}>New key…</button>
    <//>
    ${creating && html`<${NewKey} db=${db} onCreate=${openCreated} onCancel=${() => setCreating(false)}/>`}
    <${Filters} text=${text}/>
    ${key && html`<${KeyValue} key=${key.db + ' ' + key.name}/>`}
    ${browsing && html`
      ${!isGlob && html`<${Failure} error=${lookup.error}/>`}
      <div class=${text ? '' : 'columns key-columns'}>
        <${KeyBrowser} query=${query} total=${keyCount(db)}/>
        ${!text && html`<div><${MemoryByPrefix}/><${HotKeys} keys=${view.value.hot_keys}/><${LargestKeys}/></div>`}
      </div>`}`
}
