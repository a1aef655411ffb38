// The Log screen: the logs of all nodes, merged with the cluster's events.
import { signal } from '@preact/signals'
import { html } from './html.js'
import { view, getJSON } from './state.js'
import { FilterInput, PermissionDenied, ScreenHeader, usePolling } from './components.js'
import { formatTime, formatTimeOrDate, plural } from './format.js'

const MAX_LINES = 500
const REPEAT_MILLIS = 2000
const LEVELS = { WARN: html`<td class="text-warn">warning</td>`, ERROR: html`<td class="text-critical">error</td>` }

const lines = signal([]), filter = signal(''), denied = signal(false)

// mergeRepeats turns a line that several nodes have logged at about the same time into one that names them all.
function mergeRepeats(all) {
  const latest = new Map() // by text
  return all.filter(line => {
    const text = line.message + '\n' + line.attrs, other = latest.get(text)
    if (line.node && other?.at - line.at < REPEAT_MILLIS && !other.nodes.includes(line.node)) {
      other.nodes.push(line.node)
      return false
    }
    latest.set(text, Object.assign(line, { nodes: [line.node] }))
    return true
  })
}

const describeNodes = ({ nodes }) => nodes.length > 3 ? `${nodes.length} nodes` : [...nodes].sort().join(', ')

async function refresh() {
  try {
    lines.value = mergeRepeats(await getJSON('/log'))
    denied.value = false
  } catch (error) {
    denied.value = error.cause == 403
  }
}

// download saves the log and the current view in one file, to attach to a bug report.
function download() {
  const json = JSON.stringify({ view: view.value, log: lines.value }, null, 1)
  const href = URL.createObjectURL(new Blob([json], { type: 'application/json' }))
  Object.assign(document.createElement('a'), { href, download: 'troupe-log.json' }).click()
  URL.revokeObjectURL(href)
}

const matchesFilter = line =>
  [formatTime(line.at), ...line.nodes, line.message, line.attrs].join(' ').toLowerCase()
    .includes(filter.value.toLowerCase())

export function Log() {
  usePolling(2, refresh)
  if (denied.value) return html`<${PermissionDenied} subject="log" requires="access to all keys and TROUPE STATS"/>`
  const shown = lines.value.filter(matchesFilter).slice(0, MAX_LINES)
  const summary = filter.value ? plural(shown.length, 'matching line') + '.' : 'Logs from all nodes.'
  return html`
    <${ScreenHeader} summary=${summary} hint="Newest first">
      <${FilterInput} placeholder="Filter by text, node or time" filter=${filter}/>
      <button class="button safe" onClick=${download}>Download</button>
    <//>
    <table class="log">
      <tbody>
        ${shown.map(line => html`
          <tr>
            <td class="muted">${formatTimeOrDate(line.at)}</td>
            <td class="wide-only">${describeNodes(line)}</td>
            ${LEVELS[line.level] || html`<td></td>`}
            <td class="wrap">${line.message}<br/><span class="muted mono">${line.attrs}</span></td>
          </tr>`)}
        ${!shown.length && html`<tr><td class="muted">No log lines.</td></tr>`}
      </tbody>
    </table>`
}
