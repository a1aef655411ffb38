// The charts of the cluster or of one node, which share a time axis.
import { computed, signal } from '@preact/signals'
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks'
import { html } from './html.js'
import { view, history, chartedNode, chartedSecond, darkMode, selectedRange, navigate } from './state.js'
import { chartFont, mountPlot, themeColor } from './components.js'
import {
  formatBytes, formatLatency, formatMillis, formatPercent, formatRate, formatTime, formatTimeOrDate,
} from './format.js'
import { percentile } from './histogram.js'

const MIN_LATENCY_MILLIS = 0.001 // the bottom of the logarithmic axis
const COMPLETE_COVERAGE = 0.9995 // allows for rounding
const TICK_SECONDS = [60, 120, 300, 600, 1800, 3600, 7200, 43200, 86400, 4 * 86400]

const hoveredIndex = signal(-1) // the sample under the pointer, or -1

const trimZeros = text => text.replace(/\.0+ /, ' ').replace(/(\.\d)0 /, '$1 ')
const memoryLimit = () => (view.value.nodes.find(node => node.number == chartedNode.value) || view.value).memory_limit

const ERROR_KINDS = {
  unavailable_errors: 'unavailable', unknown_errors: 'outcome unknown', memory_errors: 'out of memory',
  denied_errors: 'access denied',
}

// describeErrors lists the kinds of errors with their rates, the most frequent first.
function describeErrors(stats) {
  const kinds = Object.entries(ERROR_KINDS).map(([metric, name]) => [stats[metric], name])
  const other = stats.errors - kinds.reduce((sum, [rate]) => sum + rate, 0)
  return [...kinds, [other, 'other']].filter(([rate]) => rate > 0.01 * stats.errors).sort((a, b) => b[0] - a[0])
    .map(([rate, name]) => `${formatRare(rate)} ${name}`).join(', ')
}

// formatRare formats a rate without rounding a few events per minute down to 0.
const formatRare = rate => rate > 0 && rate < 0.95 ? rate.toPrecision(1) : formatRate(rate).trim()
const hitRatio = (hits, misses) => hits + misses ? hits / (hits + misses) : null

// isIncomplete reports whether a total lacks a node that was running; see stats.Coverage.
const isIncomplete = coverage => !chartedNode.value && coverage > 0 && coverage < COMPLETE_COVERAGE

// nodeLoad is a node's command rate. It is not a sum, because a command for a local shard is a part of both rates.
export const nodeLoad = stats => Math.max(stats.commands, stats.shard_commands)
const loadAt = ({ commands, shard_commands }, i) =>
  commands[i] == null ? null : nodeLoad({ commands: commands[i], shard_commands: shard_commands[i] })

function describeCommands(stats) {
  if (chartedNode.value && nodeLoad(stats)) return `${formatRate(stats.commands).trim()}/s from its own clients`
  return stats.commands ? formatPercent(stats.reads / stats.commands) + ' reads' : 'idle'
}

// endedAt returns the time of the last sample of a node that no longer reports, in milliseconds, and otherwise 0.
const endedAt = data => chartedNode.value && !chartedSecond(view.value).coverage && 1000 * (data?.times.at(-1) ?? 0)

const CHARTS = [
  {
    name: 'Commands', baseline: 'commands', format: formatRate,
    lines: ({ values }) => chartedNode.value ? [values.commands.map((_, i) => loadAt(values, i)), values.commands] :
      [values.commands],
    value: stats => formatRate(chartedNode.value ? nodeLoad(stats) : stats.commands) + '/s',
    caption: describeCommands,
  },
  {
    name: 'Errors', color: 'critical-text', lines: data => [data.values.errors], format: formatRate,
    value: stats => formatRare(stats.errors) + ' /s',
    caption: stats => stats.errors ? describeErrors(stats) : 'none',
  },
  {
    name: 'Latency, p99', baseline: 'p99', logarithmic: true, lines: data => [data.p99, data.p50], format: formatMillis,
    value: stats => formatLatency(stats.p99),
    caption: stats => stats.p50 ? 'p50 ' + formatMillis(stats.p50) : 'no clients served',
  },
  {
    name: 'Hit ratio', format: percent => percent + '%', range: [0, 100],
    lines: ({ values: { hits, misses } }) => [hits.map((n, i) => n + misses[i] ? 100 * hitRatio(n, misses[i]) : null)],
    value: ({ hits, misses }) => hits + misses ? formatPercent(hitRatio(hits, misses)) : '–',
    caption: ({ hits, misses }) => hits + misses ? formatRare(misses) + ' misses/s' : 'no lookups',
  },
  {
    name: 'Evictions', lines: data => [data.values.evictions], format: formatRate,
    value: stats => formatRare(stats.evictions) + ' /s',
    caption: stats => stats.evictions ? 'keys, because of maxmemory' : 'none',
  },
  {
    name: 'Memory', filled: true, lines: data => [data.values.memory], format: formatBytes,
    value: stats => formatBytes(stats.memory),
    caption: () => 'of ' + trimZeros(formatBytes(memoryLimit())),
    // The axis extends to the limit, unless that would flatten the line against the bottom.
    axisTop: peak => peak > memoryLimit() / 10 ? memoryLimit() : 0,
  },
  {
    name: 'Network out', baseline: 'out', lines: data => [data.values.out, data.values.in], format: formatBytes,
    value: stats => formatBytes(stats.out) + '/s',
    caption: stats => formatBytes(stats.in) + '/s in',
  },
]

// chartData is the history with timestamps and percentiles added. A sample without commands leaves a gap in latency,
// and a time without a record leaves one in every chart.
const chartData = computed(() => {
  const series = history.value
  if (!series) return null
  const line = fraction => series.latency.map(histogram => percentile(histogram, fraction) || null)
  const times = series.latency.map((_, i) => series.from + i * series.step)
  const values = Object.fromEntries(Object.entries(series.values)
    .map(([name, list]) => [name, list.map((value, i) => series.values.coverage[i] ? value : null)]))
  return { ...series, values, times, p99: line(0.99), p50: line(0.5) }
})

// displayedStats returns the hovered sample, or else the latest one.
function displayedStats(data) {
  const i = hoveredIndex.value < 0 && endedAt(data) ? data.times.length - 1 : hoveredIndex.value
  if (i < 0 || i >= data.times.length) return chartedSecond(view.value)
  const values = Object.fromEntries(Object.entries(data.values).map(([name, list]) => [name, list[i]]))
  return { ...values, p50: data.p50[i] || 0, p99: data.p99[i] || 0 }
}

// drawEvents marks each event with a vertical line, and with its label if there is room.
function drawEvents(plot, withLabels) {
  const { ctx, bbox } = plot, right = bbox.left + bbox.width
  let labelLimit = Infinity
  ctx.save() // uPlot caches the state of the canvas.
  ctx.fillStyle = themeColor('text-faint')
  ctx.textAlign = 'left'
  for (const { at, label } of view.value.events) {
    const x = Math.round(plot.valToPos(at / 1000, 'x', true))
    if (!label || x < bbox.left || x > right) continue
    ctx.fillRect(x, 0, 1, bbox.top + bbox.height)
    const width = ctx.measureText(label).width, start = Math.min(x, right - width - 4)
    if (withLabels && start + width < labelLimit) {
      ctx.fillText(label, start + 4, 12 * devicePixelRatio)
      labelLimit = start - 8
    }
  }
  ctx.restore()
}

// drawIncomplete shades the times for which the total lacks a node.
function drawIncomplete(plot) {
  const { ctx, bbox } = plot, data = chartData.peek(), x = at => Math.round(plot.valToPos(at, 'x', true))
  ctx.save()
  ctx.fillStyle = themeColor('warn') + '28'
  data?.times.forEach((at, i) => {
    if (isIncomplete(data.values.coverage[i])) ctx.fillRect(x(at), bbox.top, x(at + data.step) - x(at), bbox.height)
  })
  ctx.restore()
}

// currentBaseline returns the typical ranges, which apply to the whole cluster and to the current hour.
const currentBaseline = () => history.peek()?.step == 1 && !chartedNode.peek() && view.peek().baseline

// baselineOf returns a chart's typical range.
const baselineOf = chart => currentBaseline()?.[chart.baseline] || [0, 0]

function drawBaseline(plot, chart) {
  if (!baselineOf(chart)[1]) return
  const [bottom, top] = baselineOf(chart).map(value => plot.valToPos(Math.max(value, MIN_LATENCY_MILLIS), 'y', true))
  plot.ctx.save()
  plot.ctx.fillStyle = themeColor('baseline')
  plot.ctx.fillRect(plot.bbox.left, top - 2, plot.bbox.width, bottom - top + 4)
  plot.ctx.restore()
}

// openSelection shows the dragged time range on the Performance screen.
function openSelection(plot) {
  const { left, width } = plot.select
  if (width < 3) return
  selectedRange.value = [left, left + width].map(x => plot.posToVal(x, 'x'))
  navigate('performance')
}

function axisRange(chart, peak) {
  if (chart.range) return chart.range
  const top = Math.max(peak, baselineOf(chart)[1]) || 1
  if (chart.logarithmic) return [MIN_LATENCY_MILLIS, Math.max(10, 10 ** Math.ceil(Math.log10(top)))]
  // A shorter axis would have fractional ticks, whose rounded labels repeat.
  const padded = Math.max(10, top * 1.15), magnitude = 10 ** Math.floor(Math.log10(padded))
  const rounded = magnitude * [1, 1.5, 2, 2.5, 3, 4, 5, 6, 8, 10].find(factor => factor * magnitude >= padded)
  return [0, Math.max(chart.axisTop?.(peak) || 0, rounded)]
}

function plotOptions(chart, lineCount) {
  const hidden = { show: false }, first = chart == CHARTS[0]
  const axis = { stroke: () => themeColor('text-faint'), font: chartFont(), ticks: hidden, grid: hidden }
  const bottom = chart.logarithmic ? MIN_LATENCY_MILLIS : 0
  const hasRoom = value => !chart.logarithmic || [0.01, 1, 100, 10000].includes(value)
  const label = value => value > bottom && hasRoom(value) ? trimZeros(chart.format(value)).replace('.00', '') : ''
  const values = (_plot, ticks) => ticks.map(label)
  const fill = chart.filled && (() => themeColor('load-0') + '80')
  const lines = [
    { points: { show: false }, stroke: () => themeColor(chart.color || 'accent'), width: 1.5, fill },
    { points: { show: false }, stroke: () => themeColor('load-2'), width: 1 },
  ]
  return {
    padding: [first ? 20 : 12, 0, 0, 0],
    legend: hidden,
    cursor: { sync: { key: 'time' }, points: { show: false }, y: false, drag: { x: true, y: false, setScale: false } },
    scales: {
      x: { time: false },
      y: { distr: chart.logarithmic ? 3 : 1, range: (_plot, _min, max) => axisRange(chart, max) },
    },
    axes: [{ ...axis, show: false }, { ...axis, size: 64, space: 26, filter: (_plot, ticks) => ticks, values }],
    series: [{}, ...lines.slice(0, lineCount)],
    hooks: {
      setCursor: [plot => { hoveredIndex.value = plot.cursor.idx ?? -1 }],
      setSelect: [openSelection],
      drawAxes: [plot => drawBaseline(plot, chart), drawIncomplete],
      draw: [plot => drawEvents(plot, first)],
    },
  }
}

function Plot({ chart, data }) {
  const container = useRef(), plot = useRef(), lines = chart.lines(data)
  useLayoutEffect(() => {
    const mounted = mountPlot(container.current, plotOptions(chart, lines.length), [data.times, ...lines])
    plot.current = mounted.plot
    return mounted.unmount
  }, [darkMode.value, lines.length])
  useEffect(() => { plot.current.setData([data.times, ...lines]) }, [data])
  return html`<div class="plot" ref=${container} onPointerLeave=${() => { hoveredIndex.value = -1 }}></div>`
}

function TimeAxis({ data }) {
  const duration = data.times.length * data.step, maxTicks = innerWidth > 700 ? 6 : 2
  const interval = TICK_SECONDS.find(seconds => duration / seconds <= maxTicks)
  const zoneOffset = new Date().getTimezoneOffset() * 60
  const firstTick = Math.ceil((data.from - zoneOffset) / interval) * interval + zoneOffset
  const ticks = []
  for (let at = firstTick; at < data.from + duration * (1 - 0.9 / maxTicks); at += interval) ticks.push(at)
  const label = date => interval < 43200 ? date.toTimeString().slice(0, 5) :
    date.toLocaleDateString('en', { weekday: 'short', hour: '2-digit', hour12: false })
  const baseline = currentBaseline()
  return html`
    <p class="time-axis">
      ${baseline && html`
        <span class="baseline">
          <i class="swatch"></i> Typical ${baseline.daily ? 'at this hour' : 'in the last hour'}
        </span>`}
      ${ticks.map(at => html`
        <span style=${{ left: 100 * (at - data.from) / duration + '%' }}>${label(new Date(at * 1000))}</span>`)}
      <span class="end">${endedAt(data) ? formatTime(endedAt(data)) : 'now'}</span>
    </p>`
}

// Metric displays a formatted value with its unit in a smaller font.
function Metric({ text }) {
  const [, number, unit] = text.match(/^(\S+) ?(.*)$/)
  return html`<p class="metric">${number} <i>${unit}</i></p>`
}

// NodeChoice selects the node that the charts show.
function NodeChoice() {
  return view.value.nodes.length > 1 && html`
    <select id="charted-node" aria-label="Node to chart" value=${chartedNode.value}
        onChange=${event => { chartedNode.value = +event.target.value }}>
      <option value="0">All nodes</option>
      ${view.value.nodes.map(node => html`<option key=${node.number} value=${node.number}>${node.name}</option>`)}
    </select>`
}

function CoverageNote({ data }) {
  if (data && chartedNode.value && !chartedSecond(view.value).coverage) {
    const note = endedAt(data) ? ` These are its last metrics, up to ${formatTimeOrDate(endedAt(data))}.` : ''
    return html`<span id="last-minutes" class="text-warn">This node is not reporting.${note}</span>`
  }
  if (!data?.values.coverage.some(isIncomplete)) return null
  return html`
    <span id="incomplete" class="muted">
      <i class="swatch"></i> Shaded totals are too low, because the history of a node is missing.
    </span>`
}

// Charts shows chartedNode, which the user can choose unless fixedNode is set.
export function Charts({ fixedNode }) {
  useLayoutEffect(() => () => { chartedNode.value = 0 }, []) // Screens without these charts show the whole cluster.
  const data = chartData.value
  const stats = data && displayedStats(data), known = stats?.coverage > 0
  return html`
    <div class="charts">
      <p class="chart-controls">
        ${!fixedNode && html`<${NodeChoice}/>`}<${CoverageNote} data=${data}/>
      </p>
      ${data && CHARTS.map(chart => html`
        <div class="chart" key=${chart.name}>
          <div>
            <span class="muted">${chart.name}</span>
            <${Metric} text=${known ? chart.value(stats) : '–'}/>
            <span class="muted caption">${known ? chart.caption(stats) : 'no record'}</span>
          </div>
          <${Plot} chart=${chart} data=${data}/>
        </div>`)}
      ${data && html`<${TimeAxis} data=${data}/>`}
    </div>`
}
