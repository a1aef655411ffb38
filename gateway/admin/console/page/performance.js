// The Performance screen: latency over time, the load by command, node or shard, and the slow log.
import { signal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import { html } from './html.js'
import { view, history, selectedRange, getJSON, runCommand } from './state.js'
import { PrefillButton } from './command-line.js'
import { EventRow, HotKeys, InlineBar, KeyLink, ScreenHeader, Tabs, usePolling } from './components.js'
import { formatLatency, formatMillis, formatPercent, formatRate, formatTime, withoutPort } from './format.js'
import { Heatmap } from './heatmap.js'
import { percentile } from './histogram.js'
import { pairs, sumOf } from './lists.js'
import { SpanningCommands } from './spanning.js'

const MAX_ROWS = 12
const DEBOUNCE_MILLIS = 150

const groupBy = signal('command')
const commandRates = signal([])
const slowLog = signal([])
const rangeDetails = signal(null) // {hotKeys, logLines} for the selected range
let previousCounters = null // the previous response from /commands, whose counters are cumulative

// commandPattern replaces the IDs in a command's key with *, so that similar calls are grouped: HGETALL user:*. Of the
// other arguments it keeps only a range, which often explains why a call was slow: LRANGE queue 0 -1.
function commandPattern([name, key, ...rest]) {
  const range = /range/i.test(name) ? rest.slice(0, 2) : []
  return [name.toUpperCase(), key?.replace(/[0-9a-f]{8,}(-[0-9a-f]+)*|\d+/g, '*'), ...range,
    rest.length > range.length && '…'].filter(Boolean).join(' ')
}

// groupSlowLog groups the slow log entries within a time range by pattern, most expensive first.
function groupSlowLog(entries, range) {
  const groups = new Map(), [from, to] = range || [0, Infinity]
  for (const [, at, micros, args, address, clientName] of entries) {
    if (clientName == 'console' || at + micros / 1e6 < from - 2 || at > to) continue
    const pattern = commandPattern(args)
    const group = groups.get(pattern) || { pattern, exampleKey: args[1], count: 0, maxMillis: 0, clients: new Set() }
    group.count++
    group.maxMillis = Math.max(group.maxMillis, micros / 1000)
    group.clients.add(clientName || withoutPort(address))
    groups.set(pattern, group)
  }
  return [...groups.values()].sort((a, b) => b.maxMillis * b.count - a.maxMillis * a.count).slice(0, MAX_ROWS)
}

// ratesBetween returns the rate and latency of each command that was called between two responses from /commands.
function ratesBetween(before, after) {
  const seconds = (after.at - before.at) / 1000
  return Object.values(after.commands).flatMap(command => {
    const previous = before.commands[command.name] || { calls: 0, nanos: 0 }, calls = command.calls - previous.calls
    if (!seconds || calls <= 0) return []
    const previousCounts = new Map(pairs(previous.latency || []))
    const latency = pairs(command.latency || [])
      .map(([bucket, count]) => [bucket, count - (previousCounts.get(bucket) || 0)])
      .filter(([, count]) => count > 0)
      .flat()
    return {
      name: command.name.toUpperCase(), calls: calls / seconds, load: (command.nanos - previous.nanos) / seconds,
      p50: percentile(latency, 0.5), p99: percentile(latency, 0.99),
    }
  })
}

async function refresh() {
  const [counters, slow] = await Promise.all([
    getJSON('/commands').catch(() => null), runCommand(['SLOWLOG', 'GET', '256']),
  ])
  if (!slow.failed) slowLog.value = slow.value
  if (!counters) return
  if (previousCounters) commandRates.value = ratesBetween(previousCounters, counters)
  else setTimeout(refresh, 700) // A rate needs two samples.
  previousCounters = counters
}

async function loadRangeDetails(range) {
  const from = Math.floor(range[0]), to = Math.ceil(range[1])
  const paths = [`/hot-keys?from=${from}&to=${to}`, '/log']
  const [hotKeys, log] = await Promise.all(paths.map(path => getJSON(path).catch(() => [])))
  const logLines = log.filter(line => line.at >= from * 1000 && line.at <= to * 1000).slice(0, MAX_ROWS)
  if (selectedRange.value == range) rangeDetails.value = { hotKeys, logLines }
}

// LOAD_ROWS returns the rows of the load table for each grouping. Latency is not measured per shard.
const LOAD_ROWS = {
  command: () => [...commandRates.value],
  node: () => view.value.nodes.map(({ name, last_second: { commands, cpu, p50, p99 } }) =>
    ({ name, calls: commands, load: cpu, p50, p99 })),
  shard: () => view.value.shards.map(({ rate }, i) => ({ name: 'shard ' + i, calls: rate, load: rate })),
}

function LoadTable() {
  const rows = LOAD_ROWS[groupBy.value]().sort((a, b) => b.load - a.load), total = sumOf(rows, 'load') || 1
  const hasLatency = groupBy.value != 'shard'
  return html`
    <table>
      <thead>
        <tr>
          <th><${Tabs} options=${Object.keys(LOAD_ROWS)} selected=${groupBy}/></th>
          <th class="right">Calls/s</th>
          <th class="wide-only">Share of ${hasLatency ? 'time' : 'commands'}</th>
          ${hasLatency && html`<th class="right wide-only">p50</th><th class="right">p99</th>`}
        </tr>
      </thead>
      <tbody>
        ${rows.slice(0, MAX_ROWS).map(row => html`
          <tr key=${row.name}>
            <td class="mono">${row.name}</td>
            <td class="right">${formatRate(row.calls)}</td>
            <td class="wide-only"><${InlineBar} fraction=${row.load / total}/>${formatPercent(row.load / total)}</td>
            ${hasLatency && html`
              <td class="right wide-only">${formatLatency(row.p50)}</td>
              <td class="right">${formatLatency(row.p99)}</td>`}
          </tr>`)}
      </tbody>
    </table>`
}

const SlowCommands = ({ groups }) => html`
  <table id="slow-commands">
    <thead>
      <tr>
        <th><b>Slow commands</b></th><th class="right">Count</th><th class="right">Max</th>
        <th class="wide-only">Clients</th>
      </tr>
    </thead>
    <tbody>
      ${groups.map(group => html`
        <tr key=${group.pattern}>
          <td><${KeyLink} name=${group.exampleKey || ''}>${group.pattern}<//></td>
          <td class="right">${group.count}</td>
          <td class="right">${formatMillis(group.maxMillis)}</td>
          <td class="wide-only">${[...group.clients].slice(0, 2).join(', ')}${group.clients.size > 2 && ' …'}</td>
        </tr>`)}
      ${!groups.length && html`
        <tr><td class="muted" colspan="4">No command exceeded slowlog-log-slower-than.</td></tr>`}
    </tbody>
  </table>`

const RangeDetails = ({ details }) => html`
  <div>
    ${details && html`
      <${HotKeys} keys=${details.hotKeys}/>
      <h3 class="spaced">Events in this range</h3>
      ${details.logLines.map(line => html`<${EventRow} time=${formatTime(line.at)} message=${line.message}/>`)}
      ${!details.logLines.length && html`<p class="muted">No events.</p>`}`}
  </div>`

function summarize(groups, range) {
  if (groups.length) return `Slowest command: ${groups[0].pattern}`
  if (range) return 'No slow commands in this range.'
  if (!view.value.quorum) return 'This node refuses commands, because it has no quorum.'
  return view.value.last_second.commands ? 'No slow commands.' : 'The cluster is idle.'
}

export function Performance() {
  const range = selectedRange.value, groups = groupSlowLog(slowLog.value, range)
  usePolling(2, refresh)
  useEffect(() => () => { selectedRange.value = null }, [])
  useEffect(() => {
    rangeDetails.value = null
    const timer = range && setTimeout(loadRangeDetails, DEBOUNCE_MILLIS, range)
    return () => clearTimeout(timer)
  }, [range])
  const hint = range ? `Showing ${range.map(at => formatTime(at * 1000)).join(' to ')}. Press Esc to clear` :
    'Command latency. Drag over the chart to select a time range'
  return html`
    <${ScreenHeader} summary=${summarize(groups, range)} hint=${hint}>
      <${PrefillButton} command="CONFIG SET slowlog-log-slower-than ">Set slow log threshold…<//>
    <//>
    ${history.value && html`<${Heatmap} series=${history.value}/>`}
    <div class="columns halves">
      ${range ? html`<${RangeDetails} details=${rangeDetails.value}/>` : html`<${LoadTable}/>`}
      <${SlowCommands} groups=${groups}/>
    </div>
    <${SpanningCommands}/>`
}
