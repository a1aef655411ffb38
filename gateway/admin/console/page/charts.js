// The Overview screen's charts of commands, latency, memory and traffic, which share a time axis.
import { computed, signal } from '@preact/signals'
import { useEffect, useRef } from 'preact/hooks'
import { html } from './html.js'
import { view, history, darkMode, selectedRange, navigate } from './state.js'
import { chartFont, themeColor } from './components.js'
import { formatBytes, formatLatency, formatMillis, formatPercent, formatRate } from './format.js'
import { percentile } from './histogram.js'

const MIN_LATENCY_MILLIS = 0.001 // the bottom of the logarithmic axis
const TICK_SECONDS = [60, 120, 300, 600, 1800, 3600, 7200, 43200, 86400]

const hoveredIndex = signal(-1) // the sample under the pointer, or -1

const trimZeros = text => text.replace(/\.0+ /, ' ').replace(/(\.\d)0 /, '$1 ')
const memoryLimit = () => view.value.memory_limit

const CHARTS = [
  {
    name: 'Commands', baseline: 'commands', lines: data => [data.values.commands], format: formatRate,
    value: stats => formatRate(stats.commands) + '/s',
    caption: stats => {
      if (stats.commands) return formatPercent(stats.reads / stats.commands) + ' reads'
      return stats.errors ? formatRate(stats.errors) + ' errors/s' : 'idle'
    },
  },
  {
    name: 'Latency, p99', baseline: 'p99', logarithmic: true, lines: data => [data.p99, data.p50], format: formatMillis,
    value: stats => formatLatency(stats.p99),
    caption: stats => stats.p50 ? 'p50 ' + formatMillis(stats.p50) : 'no commands',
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

// chartData is the history with timestamps and percentiles added. A sample without commands leaves a gap in latency.
const chartData = computed(() => {
  const series = history.value
  if (!series) return null
  const line = fraction => series.latency.map(histogram => percentile(histogram, fraction) || null)
  const times = series.latency.map((_, i) => series.from + i * series.step)
  return { ...series, times, p99: line(0.99), p50: line(0.5) }
})

// displayedStats returns the hovered sample, or else the latest one.
function displayedStats(data) {
  const i = hoveredIndex.value
  if (i < 0 || i >= data.times.length) return view.value.last_second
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

// baselineOf returns a chart's typical range. It applies to the current hour, so only the shortest time range has one.
const baselineOf = chart => history.peek()?.step == 1 && view.peek().baseline?.[chart.baseline] || [0, 0]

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
  const label = value => value > bottom ? trimZeros(chart.format(value)).replace('.00', '') : ''
  const fill = chart.filled && (() => themeColor('load-0') + '80')
  const lines = [
    { points: { show: false }, stroke: () => themeColor('accent'), width: 1.5, fill },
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
    axes: [{ ...axis, show: false }, { ...axis, size: 64, space: 36, values: (_plot, ticks) => ticks.map(label) }],
    series: [{}, ...lines.slice(0, lineCount)],
    hooks: {
      setCursor: [plot => { hoveredIndex.value = plot.cursor.idx ?? -1 }],
      setSelect: [openSelection],
      drawAxes: [plot => drawBaseline(plot, chart)],
      draw: [plot => drawEvents(plot, first)],
    },
  }
}

function Plot({ chart, data }) {
  const container = useRef(), plot = useRef(), lines = chart.lines(data)
  useEffect(() => {
    const size = () => ({ width: container.current.clientWidth, height: container.current.clientHeight })
    const options = { ...plotOptions(chart, lines.length), ...size() }
    plot.current = new uPlot(options, [data.times, ...lines], container.current)
    const observer = new ResizeObserver(() => plot.current.setSize(size()))
    observer.observe(container.current)
    return () => {
      observer.disconnect()
      plot.current.destroy()
    }
  }, [darkMode.value])
  useEffect(() => { plot.current.setData([data.times, ...lines]) }, [data])
  return html`<div class="plot" ref=${container} onPointerLeave=${() => { hoveredIndex.value = -1 }}></div>`
}

function TimeAxis({ data }) {
  const duration = data.times.length * data.step, interval = TICK_SECONDS.find(seconds => duration / seconds <= 6)
  const zoneOffset = new Date().getTimezoneOffset() * 60
  const firstTick = Math.ceil((data.from - zoneOffset) / interval) * interval + zoneOffset
  const ticks = []
  for (let at = firstTick; at < data.from + duration * 7 / 8; at += interval) ticks.push(at)
  const label = date => interval < 43200 ? date.toTimeString().slice(0, 5) :
    date.toLocaleDateString('en', { weekday: 'short', hour: '2-digit', hour12: false })
  const baseline = data.step == 1 && view.value.baseline
  return html`
    <p class="time-axis">
      ${baseline && html`
        <span class="baseline">
          <i class="swatch"></i> Typical ${baseline.daily ? 'at this hour' : 'in the last hour'}
        </span>`}
      ${ticks.map(at => html`
        <span style=${{ left: 100 * (at - data.from) / duration + '%' }}>${label(new Date(at * 1000))}</span>`)}
      <span class="end">now</span>
    </p>`
}

// Metric displays a formatted value with its unit in a smaller font.
function Metric({ text }) {
  const [, number, unit] = text.match(/^(\S+) ?(.*)$/)
  return html`<p class="metric">${number} <i>${unit}</i></p>`
}

export function Charts() {
  const data = chartData.value
  if (!data) return html`<div class="charts"></div>`
  const stats = displayedStats(data)
  return html`
    <div class="charts">
      ${CHARTS.map(chart => html`
        <div class="chart" key=${chart.name}>
          <div>
            <span class="muted">${chart.name}</span>
            <${Metric} text=${chart.value(stats)}/>
            <span class="muted">${chart.caption(stats)}</span>
          </div>
          <${Plot} chart=${chart} data=${data}/>
        </div>`)}
      <${TimeAxis} data=${data}/>
    </div>`
}
