// The Live screen: the commands or the published messages of the whole cluster, as they arrive.
import { signal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import { html } from './html.js'
import { request } from './state.js'
import { FilterInput, ScreenHeader, Tabs } from './components.js'
import { formatCount, formatSeconds, formatTime, plural } from './format.js'

const MAX_LINES = 500
const TIME_LIMITS = { '10 s': 10, '1 min': 60, '5 min': 300, '15 min': 900 }
const STREAM_TIMEOUT_MILLIS = 10e3 // time without an update before the node counts as lost

// The controls.
const show = signal('commands'), filter = signal(''), timeLimit = signal('1 min')

// capture is the current or last view, or null. Its state is starting, running, stopped or failed. For the last two,
// reason says why. lines holds the newest lines first, and total counts all that have arrived.
const capture = signal(null)
let controller = null // aborts the request of the current view

const isOpen = () => ['starting', 'running'].includes(capture.value?.state)
const change = fields => { capture.value = { ...capture.value, ...fields } }

function end(state, reason) {
  if (isOpen()) change({ state, reason })
  controller?.abort()
}

const stop = () => end('stopped', '')

// addUpdate applies an event from /tail. A row is created only once, so that Preact skips it in later renders.
function addUpdate({ lines = [], dropped, ratio, missing = [] }) {
  const before = capture.value
  const rows = lines.map((line, i) => html`<${Row} key=${before.total + i} line=${line} show=${before.show}/>`)
  change({
    state: 'running', lines: [...rows.reverse(), ...before.lines].slice(0, MAX_LINES),
    total: before.total + lines.length, dropped: before.dropped + dropped, ratio: Math.max(before.ratio, ratio),
    missing: [...new Set([...before.missing, ...missing])],
  })
}

async function start() {
  stop()
  const { signal: aborted } = controller = new AbortController(), seconds = TIME_LIMITS[timeLimit.value]
  capture.value = {
    state: 'starting', show: show.value, filter: filter.value.trim(), timeLimit: timeLimit.value,
    endsAt: Date.now() + seconds * 1000, lines: [], total: 0, dropped: 0, ratio: 1, missing: [],
  }
  const fail = reason => { if (!aborted.aborted) end('failed', reason) }
  const lost = () => fail('the connection to the node was lost')
  let timer = setTimeout(lost, STREAM_TIMEOUT_MILLIS)
  try {
    const query = new URLSearchParams({ show: show.value, filter: filter.value, seconds })
    const response = await request('/tail?' + query, { signal: aborted })
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
    for (let partial = ''; ;) {
      const { value, done } = await reader.read()
      if (done || aborted.aborted) return lost()
      clearTimeout(timer)
      timer = setTimeout(lost, STREAM_TIMEOUT_MILLIS)
      const events = (partial + value).split('\n')
      partial = events.pop()
      for (const event of events.map(text => JSON.parse(text))) {
        addUpdate(event)
        if (event.end) return end('stopped', event.end)
      }
    }
  } catch (error) {
    if (error.cause) fail(error.message)
    else lost()
  } finally {
    clearTimeout(timer)
  }
}

// quote encloses an argument, which the node has escaped, in quotes unless it is a plain word.
const quote = arg => /^[^\s\\']+$/.test(arg) ? arg : `"${arg}"`

function Row({ line: { at, node, client, db, args: [first, ...rest] }, show }) {
  const millis = Math.floor(at / 1000)
  return html`
    <tr>
      <td class="muted">
        ${formatTime(millis)}<span class="wide-only">.${String(millis % 1000).padStart(3, '0')}</span>
      </td>
      <td class="wide-only">${node}</td>
      <td class="wide-only muted">${client}</td>
      ${show == 'commands' && html`<td class="wide-only muted">${db}</td>`}
      <td class="wrap mono">
        <b>${show == 'commands' ? first.toUpperCase() : quote(first)}</b> ${rest.map(quote).join(' ')}
      </td>
    </tr>`
}

function summarize(current) {
  if (!current) return 'Watch the commands or messages of all nodes.'
  if (current.state == 'starting') return 'Starting…'
  if (current.state == 'running') return `Watching ${current.show}.`
  return current.reason ? `Stopped: ${current.reason.replace(/\.$/, '')}.` : 'Stopped.'
}

function describe({ state, show, filter, total, endsAt }) {
  return [
    plural(total, show.slice(0, -1)) + (filter && ` with “${filter}”`),
    total > MAX_LINES ? `showing the newest ${MAX_LINES}` : 'newest first',
    ...state == 'running' ? [formatSeconds(Math.max(0, endsAt - Date.now()) / 1000) + ' left'] : [],
  ].join(', ')
}

// Gaps says which lines the view has missed.
const Gaps = ({ current: { show, ratio, dropped, missing } }) => html`
  <div id="live-gaps" class="text-warn">
    ${ratio > 1 && html`
      <p>Sampled: to keep clients fast, busy nodes examined as few as 1 in ${formatCount(ratio)} ${show}.</p>`}
    ${dropped > 0 && html`
      <p>Dropped ${plural(dropped, 'line')} that arrived too quickly. Use a narrower filter.</p>`}
    ${missing.length > 0 && html`<p>Lines from ${missing.join(', ')} may be missing.</p>`}
  </div>`

const EXPLANATIONS = {
  commands: 'Requires permission to run MONITOR. Administrative commands, the commands that scripts call, passwords ' +
    'and keys that you may not read are not shown.',
  messages: 'Requires permission to run PSUBSCRIBE. Keyspace notifications and channels that you may not use are not ' +
    'shown.',
}

const Lines = ({ current }) => html`
  <table id="live-lines">
    <thead>
      <tr>
        <th>Time</th><th class="wide-only">Node</th><th class="wide-only">Client</th>
        ${current.show == 'commands' ? html`<th class="wide-only">DB</th><th>Command</th>` :
          html`<th>Channel and message</th>`}
      </tr>
    </thead>
    <tbody>${current.lines}</tbody>
  </table>`

const differsFromControls = current =>
  current.show != show.value || current.filter != filter.value.trim() || current.timeLimit != timeLimit.value

export function Live() {
  // The lines are discarded with the screen, because the next user to log in may not be allowed to see them.
  useEffect(() => () => {
    stop()
    capture.value = null
  }, [])
  const current = capture.value
  const startOnEnter = event => { if (event.key == 'Enter' && event.target.tagName == 'INPUT') start() }
  return html`
    <div id="live" class=${current?.state}>
      <${ScreenHeader} summary=${summarize(current)} hint=${current && current.state != 'failed' && describe(current)}/>
      <div class="live-controls" onKeyDown=${startOnEnter}>
        <${Tabs} label="Show:" options=${Object.keys(EXPLANATIONS)} selected=${show}/>
        <${Tabs} label="Stop after:" options=${Object.keys(TIME_LIMITS)} selected=${timeLimit}/>
        <${FilterInput} placeholder="Words that a line must contain" filter=${filter}/>
        <button id="live-toggle" class="button safe" onClick=${isOpen() ? stop : start}>
          ${isOpen() ? 'Stop' : 'Start'}
        </button>
        ${isOpen() && differsFromControls(current) && html`
          <button class="button safe" onClick=${start}>Apply and restart</button>`}
      </div>
      ${current && html`<${Gaps} current=${current}/>`}
      ${current?.total ? html`<${Lines} current=${current}/>` :
        html`<p class="muted padded">${EXPLANATIONS[show.value]}</p>`}
    </div>`
}
