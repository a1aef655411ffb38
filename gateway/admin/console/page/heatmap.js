// A heat map of command latency over time, with a line for p99. Dragging over it selects a time range.
import { useEffect, useRef } from 'preact/hooks'
import { html } from './html.js'
import { darkMode, selectedRange } from './state.js'
import { chartFont, themeColor } from './components.js'
import { formatTime } from './format.js'
import { bucketAt, percentile } from './histogram.js'
import { pairs } from './lists.js'

const LEFT_MARGIN = 56, BOTTOM_MARGIN = 30, MIN_COLUMN_WIDTH = 8 // pixels
const LOWEST_BUCKET = 1, MIN_HIGHEST_BUCKET = 26
const COLOR_THRESHOLDS = [0.005, 0.03, 0.1, 0.3] // fractions of a column's commands at which a cell's color changes

const clamp = fraction => Math.min(1, Math.max(0, fraction))
const durationOf = series => series.latency.length * series.step

// mergeColumns sums the histograms into one map from bucket to count for each column.
function mergeColumns(histograms, columnCount) {
  const columns = Array.from({ length: columnCount }, () => new Map())
  histograms.forEach((histogram, i) => {
    const column = columns[Math.floor(i * columnCount / histograms.length)]
    for (const [bucket, count] of pairs(histogram)) column.set(bucket, (column.get(bucket) || 0) + count)
  })
  return columns
}

function paint(canvas, series) {
  const scale = devicePixelRatio || 1, { width, height } = canvas.getBoundingClientRect(), ctx = canvas.getContext('2d')
  if (width < LEFT_MARGIN + MIN_COLUMN_WIDTH) return // A hidden or very narrow canvas has no room for a column.
  canvas.width = width * scale
  canvas.height = height * scale
  ctx.scale(scale, scale)
  ctx.font = chartFont()

  const plotWidth = width - LEFT_MARGIN, plotHeight = height - BOTTOM_MARGIN, duration = durationOf(series)
  const columnCount = Math.min(series.latency.length, Math.floor(plotWidth / MIN_COLUMN_WIDTH))
  const columns = mergeColumns(series.latency, columnCount)
  const highestBucket = Math.max(MIN_HIGHEST_BUCKET, ...columns.flatMap(column => [...column.keys()]))
  const cellWidth = plotWidth / columnCount, cellHeight = plotHeight / (highestBucket + 1 - LOWEST_BUCKET)
  const bucketY = bucket => plotHeight - (bucket + 1 - LOWEST_BUCKET) * cellHeight
  const latencyY = millis => bucketY(bucketAt(millis)) + cellHeight

  // Cells.
  const colors = [0, 1, 2, 3, 4].map(i => themeColor('load-' + i)), p99Line = new Path2D()
  columns.forEach((column, i) => {
    const total = [...column.values()].reduce((sum, count) => sum + count, 0), x = LEFT_MARGIN + i * cellWidth
    for (const [bucket, count] of column) {
      ctx.fillStyle = colors[COLOR_THRESHOLDS.filter(threshold => count / total > threshold).length]
      ctx.fillRect(x, bucketY(Math.max(bucket, LOWEST_BUCKET)), cellWidth - 1, cellHeight - 1)
    }
    const p99 = percentile([...column].sort((a, b) => a[0] - b[0]).flat(), 0.99)
    if (p99) p99Line.lineTo(x + cellWidth / 2, latencyY(p99))
  })

  // The p99 line, on a halo that separates it from the cells.
  for (const [color, lineWidth] of [['background', 4], ['text', 1.5]]) {
    ctx.strokeStyle = themeColor(color)
    ctx.lineWidth = lineWidth
    ctx.stroke(p99Line)
  }

  // Axis labels.
  ctx.fillStyle = themeColor('text-muted')
  for (const millis of [0.01, 0.1, 1, 10, 100, 1000]) {
    const y = latencyY(millis)
    if (y > 8 && y < plotHeight + 4) ctx.fillText(millis < 1000 ? millis + ' ms' : millis / 1000 + ' s', 0, y + 4)
  }
  ctx.fillStyle = themeColor('text-faint')
  for (let i = 0; i < 5; i += width < 600 ? 3 : 1) {
    const label = formatTime((series.from + duration * i / 5) * 1000).slice(0, duration < 1200 ? 8 : 5)
    ctx.fillText(label, LEFT_MARGIN + plotWidth * i / 5, height - 8)
  }
  ctx.textAlign = 'right'
  ctx.fillText('now', width, height - 8)

  // Dim everything outside the selected range.
  if (selectedRange.value) {
    const [left, right] = selectedRange.value.map(at => LEFT_MARGIN + clamp((at - series.from) / duration) * plotWidth)
    ctx.fillStyle = themeColor('background')
    ctx.globalAlpha = 0.75
    ctx.fillRect(LEFT_MARGIN, 0, left - LEFT_MARGIN, plotHeight)
    ctx.fillRect(right, 0, width, plotHeight)
  }
}

export function Heatmap({ series }) {
  const canvas = useRef(), dragStart = useRef(0)
  useEffect(() => {
    const repaint = () => paint(canvas.current, series)
    repaint()
    addEventListener('resize', repaint)
    return () => removeEventListener('resize', repaint)
  }, [series, darkMode.value, selectedRange.value])

  const timeAt = event => {
    const box = canvas.current.getBoundingClientRect()
    const fraction = (event.clientX - box.left - LEFT_MARGIN) / (box.width - LEFT_MARGIN)
    return series.from + clamp(fraction) * durationOf(series)
  }
  const startDrag = event => {
    dragStart.current = timeAt(event)
    canvas.current.setPointerCapture(event.pointerId)
    selectedRange.value = null
  }
  const drag = event => {
    if (event.buttons) selectedRange.value = [dragStart.current, timeAt(event)].sort((a, b) => a - b)
  }
  const endDrag = () => {
    const range = selectedRange.value
    if (range && range[1] - range[0] < durationOf(series) / 400) selectedRange.value = null // It was only a click.
  }
  // The arrow keys move a range of a tenth of the chart, which starts at its end.
  const moveRange = event => {
    const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key], width = durationOf(series) / 10
    if (!direction) return
    const last = series.from + 9 * width, from = selectedRange.value ? selectedRange.value[0] + direction * width : last
    const start = Math.min(Math.max(from, series.from), last)
    selectedRange.value = [start, start + width]
  }
  return html`
    <canvas id="heatmap" ref=${canvas} aria-label="Command latency over time. Select a range with the arrow keys"
      tabindex="0" onKeyDown=${moveRange}
      onPointerDown=${startDrag} onPointerMove=${drag} onPointerUp=${endDrag}></canvas>`
}
