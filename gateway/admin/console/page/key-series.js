// The view of a time series: a chart of its samples, with its labels, rules and settings. Timestamps are BigInts,
// because they can exceed the precision of a number.
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { html } from './html.js'
import { darkMode } from './state.js'
import { KeyLink, chartFont, mountPlot, themeColor } from './components.js'
import { formatName, fromText, isTruncated, preview } from './bytes.js'
import { formatBytes, formatCount, formatDateTime, plural } from './format.js'
import { Failure, Form, LinkButton, Table, useLoad } from './key-controls.js'
import { read } from './key-requests.js'
import { pairs } from './lists.js'

const MAX_POINTS = 500 // The node aggregates a range with more samples into at most this many buckets.
const MAX_DRAWN_VALUE = 1e300 // The axis for a larger value would overflow.
const FIRST_DATE = 1e11, LAST_DATE = 1e13 // Other timestamps are unlikely to be Unix milliseconds.

const seriesInfo = async ({ db, name }) => Object.fromEntries(pairs(await read(db, 'TS.INFO', name)))

export const SERIES = {
  label: 'time series', describe: async key => plural(+(await seriesInfo(key)).totalSamples, 'sample'),
}

const formatDuration = millis => formatCount(Number(millis)) + ' ms'
const formatTimestamp = at => at >= FIRST_DATE && at < LAST_DATE ? formatDateTime(Number(at)) : String(at)
const formatValue = value => String(+(+value).toPrecision(6))

// readRange returns the rows [time, value] of a range. If they are too many, it returns the duration of a bucket and
// the rows [time, mean, minimum, maximum].
async function readRange({ db, name }, from, to) {
  const range = (...options) => read(db, 'TS.RANGE', name, from, to, 'COUNT', MAX_POINTS + 1, ...options)
  const rows = await range()
  if (rows.length <= MAX_POINTS) return { from, to, rows }
  const bucket = (to - from) / BigInt(MAX_POINTS) + 1n
  return { from, to, bucket, rows: await range('ALIGN', from, 'AGGREGATION', 'avg,min,max', bucket, 'EMPTY') }
}

// plotData returns the columns of the rows. Times are relative to the start, and a value such as NaN leaves a gap.
const plotData = ({ from, rows }) => rows[0].map((_, column) => rows.map(row =>
  !column ? Number(BigInt(row[0]) - from) : Math.abs(row[column]) <= MAX_DRAWN_VALUE ? +row[column] : null))

function paddedRange(_plot, min, max) {
  const padding = Math.max((max - min) / 20, Math.abs(max) / 1e5, 1e-9)
  return min == max ? [min - Math.abs(min) / 2 - 1, max + Math.abs(max) / 2 + 1] : [min - padding, max + padding]
}

// isolatedPoints returns the indexes of the values that no line reaches.
const isolatedPoints = ({ data: [, values] }) =>
  [...values.keys()].filter(i => values[i] != null && values[i - 1] == null && values[i + 1] == null)

function plotOptions({ from, to, bucket }, onHover, onZoom) {
  const hidden = { show: false }, accent = themeColor('accent'), extreme = { points: { show: false }, width: 0 }
  const line = { stroke: accent, width: 1.5, points: { show: true, fill: accent, filter: isolatedPoints } }
  const zoom = plot => {
    const { left, width } = plot.select, timeAt = x => from + BigInt(Math.max(0, Math.round(plot.posToVal(x, 'x'))))
    if (width >= 3) onZoom([left, left + width].map(timeAt).map(at => at < to ? at : to))
  }
  return {
    legend: hidden, padding: [12, 4, 8, 0],
    cursor: { points: { show: false }, y: false, drag: { x: true, y: false, setScale: false } },
    scales: {
      x: { time: false, range: () => to > from ? [0, Number(to - from)] : [-1, 1] }, y: { range: paddedRange },
    },
    axes: [{ show: false }, {
      stroke: themeColor('text-faint'), font: chartFont(), ticks: hidden, grid: { stroke: '#8882', width: 1 }, size: 80,
      values: (_plot, ticks) => ticks.map(tick => Math.abs(tick) < 1e9 ? formatValue(tick) : tick.toExponential(3)),
    }],
    series: bucket ? [{}, line, extreme, { ...extreme }] : [{}, line],
    bands: bucket ? [{ series: [3, 2], fill: accent + '30' }] : [],
    hooks: { setCursor: [plot => onHover(plot.cursor.idx)], setSelect: [zoom] },
  }
}

function describeRow([time, value, min, max]) {
  const values = min == null ? value : `mean ${formatValue(value)}, from ${min} to ${max}`
  return `${formatTimestamp(BigInt(time))}: ${values}`
}

function Chart({ range, onZoom }) {
  const container = useRef(), [hovered, setHovered] = useState(null)
  useLayoutEffect(() => mountPlot(container.current, plotOptions(range, setHovered, onZoom), plotData(range)).unmount,
    [range, darkMode.value])
  const summary = range.bucket ? `The mean, minimum and maximum of every ${formatDuration(range.bucket)}` :
    plural(range.rows.length, 'sample')
  return html`
    <div class="series-chart">
      <div class="plot" ref=${container} role="img" aria-label="Chart of the samples"></div>
      <p class="ends muted"><span>${formatTimestamp(range.from)}</span><span>${formatTimestamp(range.to)}</span></p>
      <p role="status">${range.rows[hovered] ? describeRow(range.rows[hovered]) : summary + '. Drag to zoom in.'}</p>
    </div>`
}

const linkTo = name => isTruncated(name) ? preview(name) :
  html`<${KeyLink} name=${formatName(name)}>${preview(name)}<//>`

function Properties({ info }) {
  const rules = info.rules.map(([destination, bucket, aggregation, alignment]) =>
    [linkTo(destination), `${aggregation.toLowerCase()} of every ${formatDuration(bucket)}` +
      (+alignment ? `, aligned to ${alignment}` : '')])
  const settings = [
    ['Source', info.sourceKey == null ? 'none' : linkTo(info.sourceKey)],
    ['Retention', +info.retentionTime ? formatDuration(info.retentionTime) : 'unlimited'],
    ['Duplicate policy', info.duplicatePolicy ?? 'that of ts-duplicate-policy'],
    ['Ignored changes', `up to ${info.ignoreMaxValDiff} within ${formatDuration(info.ignoreMaxTimeDiff)}`],
    ['Chunks', `${formatCount(+info.chunkCount)} of ${formatBytes(+info.chunkSize)}, ${info.chunkType}`],
  ]
  return html`
    <${Table} columns=${['Label', 'Value']} rows=${info.labels.map(label => label.map(preview))}/>
    <${Table} columns=${['Destination', 'Rule']} rows=${rules}/>
    <${Table} columns=${['Property', 'Value']} rows=${settings}/>`
}

export function Series({ of: key, change }) {
  const [zoom, setZoom] = useState(null)
  const { data, error } = useLoad(async () => {
    const info = await seriesInfo(key)
    return { info, range: await readRange(key, ...zoom ?? [info.firstTimestamp, info.lastTimestamp].map(BigInt)) }
  }, [key, zoom])
  const add = (...texts) => change([['TS.ADD', key.name, ...texts.map(fromText)]], [key.typeReply])
  return html`
    <${Failure} error=${error}/>
    ${data && (data.range.rows.length ? html`<${Chart} range=${data.range} onZoom=${setZoom}/>` :
      html`<p role="status">This ${zoom ? 'range' : 'series'} has no values to draw.</p>`)}
    ${zoom && html`<p><${LinkButton} onClick=${() => setZoom(null)}>Show all samples<//></p>`}
    <${Form} fields=${{ Timestamp: '*', Value: '' }} action="Add" submit=${add}/>
    ${data && html`<${Properties} info=${data.info}/>`}`
}
